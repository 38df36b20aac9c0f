"""Every public name of the last release remains. Its source comes from this repository's history."""

import ast
import importlib
import inspect
import re
import subprocess
import sys

import pytest
import yaml
from fixtures.releases import ROOT, list_json_fields, unpack_release

pytestmark = pytest.mark.extended(reason="parses the whole release, and imports every module")

RELEASE = "cfd6f970"
PRINT_ROUTES = """
from hamgr.web.server import application
print(*(each.canonical for each in application(None, "").router.resources()))
"""


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    return unpack_release(RELEASE, tmp_path_factory.mktemp("release"))


def accepts_calls(function, released):
    """Whether it takes the released arguments at their positions and by their names, and needs no further one."""
    signature = inspect.signature(function)
    positional = [each.arg for each in released.args]
    required = positional[: len(positional) - len(released.defaults)]
    keywords = dict(zip((each.arg for each in released.kwonlyargs), released.kw_defaults, strict=True))
    try:
        signature.bind(*released.posonlyargs, *required, **{name: 0 for name in keywords if not keywords[name]})
        bound = signature.bind(*released.posonlyargs, *positional, **keywords)
    except TypeError:
        return False
    return all(bound.arguments.get(name) == name for name in positional)


def list_breaks(released, today, path):
    for node in released.body:
        if not isinstance(node, ast.FunctionDef | ast.ClassDef) or re.match(r"_(?!_init__)", node.name):
            continue
        name, member = f"{path}.{node.name}", getattr(today, node.name, None)
        function = getattr(member, "__func__", member)
        if member is None:
            yield f"{name} is gone"
        elif isinstance(node, ast.ClassDef):
            yield from list_breaks(node, member, name)
        elif inspect.isfunction(function) and not accepts_calls(function, node.args):
            yield f"{name} no longer takes ({ast.unparse(node.args)})"


@pytest.mark.parametrize("folder", ["hamgr", "agents/hamgr_agents", "sandbox/hamgr_sandbox"])
def test_functions_classes_and_their_arguments_remain(source, folder):
    package, breaks = source / folder, []
    files = sorted(file for file in package.rglob("*.py") if file.stem != "__main__")
    assert files
    for file in files:
        name = ".".join(file.relative_to(package.parent).with_suffix("").parts).removesuffix(".__init__")
        breaks += list_breaks(ast.parse(file.read_text()), importlib.import_module(name), name)
    assert breaks == []


def list_chart_values(tree):
    return list_json_fields(yaml.safe_load((tree / "config/chart/values.yaml").read_text()))


def list_prometheus_alerts(tree):
    return re.findall(r"alert: (\w+)", (tree / "config/chart/files/prometheus-rules.yaml").read_text())


def list_web_routes(tree):
    return subprocess.check_output([sys.executable, "-c", PRINT_ROUTES], cwd=tree, text=True).split()


@pytest.mark.parametrize("list_names", [list_chart_values, list_prometheus_alerts, list_web_routes])
def test_chart_values_alerts_and_routes_remain(source, list_names):
    released = set(list_names(source))
    assert released
    assert released - set(list_names(ROOT)) == set()
