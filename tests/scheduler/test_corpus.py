"""Compares the scheduler with Pacemaker's regression cases. The corpus is optional: see docs/contributing.md."""

from __future__ import annotations

import importlib.util
import os
import re
import xml.etree.ElementTree as ET
from collections import Counter
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from fixtures.simulated import answer

from hamgr.cib.xml.document import load_xml
from hamgr.cli.render import json

ROOT = Path(os.environ.get("HAMGR_CORPUS") or Path(__file__).resolve().parents[3] / "shared")
CORPUS = ROOT / "pacemaker"
pytestmark = pytest.mark.skipif(not (CORPUS / "score.py").exists(), reason=f"no corpus at {CORPUS}")


def _score() -> ModuleType:
    spec = importlib.util.spec_from_file_location("score", CORPUS / "score.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _with_timestamps(text: str) -> str:
    text = re.sub(r'(in_ccm|crmd)="(true|online)"', r'\1="1700000000"', text)
    return re.sub(r'(in_ccm|crmd)="(false|offline)"', r'\1="0"', text)


def _gates(score: Any, name: str, folder: Path, version: str, rewrite: Any) -> dict[str, bool]:
    cib = folder / "cib" / f"{name}.xml"
    transition, _, revised = answer(replace(load_xml(rewrite(cib.read_text())), decide_as=version), datetime.now(UTC))
    got = json.plain(transition, revised)
    anonymous = score.anonymous(ET.parse(cib).getroot())
    root = ET.parse(folder / "oracle" / f"{name}.xml").getroot()
    actions = root.find("actions")
    expected, edges = score.graph_expected(folder / "graph" / f"{name}.xml", anonymous)
    given, given_edges = score.graph_given(got["graph"], anonymous)
    summary = [e.attrib for e in (actions if actions is not None else ())]
    return {
        "summary": score.summary(summary, anonymous) == score.summary(got["actions"], anonymous),
        "actions": Counter(filter(None, expected.values())) == Counter(filter(None, given.values())),
        "revised": score.revised_expected(root, anonymous) == score.revised_given(got["revised"], anonymous),
        "order": score.closure(expected, edges) == score.closure(given, given_edges),
    }


@pytest.mark.parametrize(
    ("cases", "version", "rewrite"),
    [
        ("pacemaker/core.txt", "hamgr", str),
        ("pacemaker/extended.txt", "hamgr", str),
        ("pacemaker3/cases.txt", "3.0.2", str),
        pytest.param("pacemaker/core.txt", "2.1.5", str, marks=pytest.mark.long),
        pytest.param("pacemaker/extended.txt", "2.1.5", str, marks=pytest.mark.long),
        pytest.param("pacemaker3/cases.txt", "3.0.2", _with_timestamps, marks=pytest.mark.long),
    ],
)
def test_answered_as_pacemaker_does(cases: str, version: str, rewrite: Any) -> None:
    path = ROOT / cases
    if not path.exists():
        pytest.skip(f"no corpus at {path.parent}")
    score = _score()
    names = [n for n in path.read_text().split() if n not in score.CLOCK | score.UPSTREAM_CHANGED]
    assert names
    failing = {
        name: [gate for gate, passed in _gates(score, name, path.parent, version, rewrite).items() if not passed]
        for name in names
    }
    assert {name: gates for name, gates in failing.items() if gates} == {}
