"""The import contracts keep commands apart only if they know every command."""

from configparser import ConfigParser
from pathlib import Path

from hamgr.cli.verbs import VERBS


def test_the_import_contracts_name_the_module_of_every_command():
    contracts = ConfigParser()
    contracts.read(Path(__file__).parents[3] / ".importlinter")
    layers = contracts["importlinter:contract:cli"]["layers"].splitlines()
    independent = layers[layers.index("group") + 1].split(" | ")
    protected = contracts["importlinter:contract:restore-command"]["protected_modules"].split()

    modules = {module for module, _, _ in VERBS.values() if module.startswith("hamgr.cli.")}
    unnamed = {module for module in modules if module.split(".")[2] not in independent}
    assert unnamed <= set(protected)
