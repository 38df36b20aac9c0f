"""The Containerfile describes the image that `make image` builds and the tests run."""

import json
import tomllib
from pathlib import Path

from hamgr_sandbox.oci.recipes import RECIPES

ROOT = Path(__file__).parents[3]


def test_python_user_and_entrypoint_agree():
    text, recipe = (ROOT / "Containerfile").read_text(), RECIPES["hamgr"]
    oldest = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["requires-python"].removeprefix(">=")
    assert f"ARG PYTHON=python:{oldest}-" in text
    assert f"USER {recipe.user}\nENTRYPOINT {json.dumps(recipe.entrypoint)}" in text
    assert f"nonroot:x:{recipe.user}::/:/bin/sh >> /etc/passwd" in text
