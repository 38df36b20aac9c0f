"""The manual has one install path."""

from fixtures.manual import ROOT, list_commands


def test_the_install_page_has_the_commands_of_the_readme():
    assert list_commands(ROOT / "docs/install.md") == list_commands(ROOT / "README.md")
