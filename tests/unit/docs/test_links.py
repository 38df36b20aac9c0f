"""Links in the manual lead somewhere, and each finding code is explained."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]


def list_anchors(page):
    titles = re.findall(r"^#+ (.*)", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def test_relative_links_resolve():
    broken = []
    for page in (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")):
        for path, anchor in re.findall(r"\]\(([\w./-]*)#?([\w-]*)\)", page.read_text()):
            target = page.parent / path if path else page
            if not target.exists() or (anchor and anchor not in list_anchors(target)):
                broken.append(f"{page.name}: {path}#{anchor}")
    assert not broken, "\n".join(broken)


def test_finding_codes_are_explained():
    source = "".join(file.read_text() for file in (ROOT / "hamgr").rglob("*.py"))
    manual = (ROOT / "docs/reference/warnings.md").read_text() + (ROOT / "docs/reference/doctor.md").read_text()
    assert {code for code in re.findall(r'Finding\(\s*"([a-z-]+)"', source) if f"`{code}`" not in manual} == set()


def test_the_readme_or_a_folders_index_lists_each_page():
    indexes = (ROOT / "README.md", *ROOT.glob("docs/*/README.md"))
    links = [(page, path) for page in indexes for path in re.findall(r"\]\(([\w./-]+)", page.read_text())]
    assert set(ROOT.glob("docs/**/*.md")) - {(page.parent / path).resolve() for page, path in links} == set()
