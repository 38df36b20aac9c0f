"""A kubeconfig that cannot be used: what is wrong, where, and what to do."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from hamgr.kube.connection import Connection, KubeConfig
from hamgr.kube.errors import BadConfiguration

CLUSTERS = "clusters: [{name: k, cluster: {server: 'http://127.0.0.1:1'}}]\n"
CONTEXTS = "contexts: [{name: c, context: {cluster: k, user: u}}]\n"
CURRENT = "current-context: c\n"
REMEDY = "; fix it, or name another one in $KUBECONFIG or kubernetes.kubeconfig"
WHOLE = "and should be a mapping with `clusters`, `contexts` and `users`"


def refusal(kubeconfig: Path, context: str = "") -> str:
    with pytest.raises(BadConfiguration) as refused:
        Connection(KubeConfig(kubeconfig, context))
    return refused.value.message


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("5", f"it is a number, {WHOLE}"),
        ("[a]", f"it is a list, {WHOLE}"),
        ("", f"it is empty, {WHOLE}"),
        ("users:\n- user: {token: s3cret}}", "it is no YAML at line 2, column 24"),
        ("\0", "it is no YAML"),
        ("contexts: 5", "`contexts` is a number, and should be a list of entries with `name` and `context`"),
        ("users: [{name: u}, s3cret]", "entry 2 of `users` is text, and should be a mapping with `name` and `user`"),
        (f"{CLUSTERS}{CONTEXTS}{CURRENT}users: [{{user: {{token: s3cret}}}}]", "entry 1 of `users` has no `name`"),
        (
            f"{CLUSTERS}{CONTEXTS}{CURRENT}users: [{{name: u, user: 5}}]",
            "`user` in entry 1 of `users` is a number, and should be a mapping",
        ),
        (
            f"{CLUSTERS}{CURRENT}contexts: [{{name: c, context: {{}}}}]",
            "`context.cluster` in entry 1 of `contexts` is empty, and should be text",
        ),
        ("current-context: [c]", "`current-context` is a list, and should be the name of a context"),
        (CLUSTERS + CONTEXTS, "it names no `current-context` (its contexts: c)"),
        (CLUSTERS + CURRENT, "it has no context c (its contexts: none)"),
        (CONTEXTS + CURRENT, "context c names the cluster k, which is not among `clusters`"),
    ],
)
def test_what_is_wrong_is_named_with_its_place(tmp_path: Path, text: str, fault: str) -> None:
    file = tmp_path / "config"
    file.write_text(text)
    assert refusal(file) == f"kubeconfig {file} cannot be used: {fault}{REMEDY}"


def test_of_several_files_the_wrong_one_is_named(tmp_path: Path) -> None:
    first, second = tmp_path / "first", tmp_path / "second"
    both = Path(f"{first}{os.pathsep}{tmp_path / 'none'}{os.pathsep}{second}")
    first.write_text(CLUSTERS)
    second.write_text("5")
    assert f"cannot be used: {second}: it is a number" in refusal(both)
    second.write_text(CONTEXTS + CURRENT)
    assert "cannot be used: it has no context other (its contexts: c)" in refusal(both, "other")
