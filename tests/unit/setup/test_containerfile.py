"""The Containerfile describes the image that `make image` builds and the tests run."""

import json
import re
import subprocess
from pathlib import Path

from hamgr_sandbox.oci.recipes import RECIPES

ROOT = Path(__file__).parents[3]


def test_python_user_and_entrypoint_agree():
    text, recipe = (ROOT / "Containerfile").read_text(), RECIPES["hamgr"]
    python = re.search(r"ARG PYTHON=python:([\d.]+)-", text)[1]
    assert python == (ROOT / ".python-version").read_text().strip()
    assert f"USER {recipe.user}\nENTRYPOINT {json.dumps(recipe.entrypoint)}" in text
    assert f"nonroot:x:{recipe.user}::/:/bin/sh >> /etc/passwd" in text


def test_both_images_have_the_same_labels():
    text = (ROOT / "Containerfile").read_text()
    for name, value in (RECIPES["hamgr"].labels | {"org.opencontainers.image.version": "$VERSION"}).items():
        assert f'{name}="{value}"' in text


def test_make_image_names_the_containerfile_on_a_system_without_dpkg(tmp_path):
    for name in ("bash", "dirname", "make", "sed"):
        (tmp_path / name).symlink_to(f"/usr/bin/{name}")
    done = subprocess.run(["make", "image"], cwd=ROOT, env={"PATH": str(tmp_path)}, capture_output=True, text=True)
    assert done.returncode != 0
    assert "docker build -f Containerfile --platform" in done.stderr
    assert "apt-get" not in done.stderr
