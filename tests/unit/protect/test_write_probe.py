"""The liveness probe of `protect --write-probe`, run by a real shell, and the recognition of its predecessor."""

import os
import subprocess

import pytest

from hamgr.protect.workloads.servers import Server
from hamgr.protect.workloads.write_probe import (
    has_write_probe,
    make_write_probe,
    remove_write_step,
)


def make_server(*paths, image="mariadb:11", **probe):
    return Server({"name": "main", "image": image, "livenessProbe": probe}, {}, tuple(map(str, paths)))


def run_probe(server, **options):
    command = make_write_probe(server, server.paths[0])["exec"]["command"]
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


@pytest.mark.parametrize(("content", "is_written"), [("mysql/db", True), ("PG_VERSION", True), ("lost+found/1", False)])
def test_the_probe_writes_only_to_a_database_and_leaves_no_file(tmp_path, content, is_written):
    data, backups = tmp_path / "it's my data", tmp_path / "backups"
    for directory in (data, backups):
        (directory / content).parent.mkdir(parents=True)
        (directory / content).write_text("17")
        os.utime(directory, (1, 1))
    before = set(tmp_path.rglob("*"))
    assert run_probe(make_server(data, backups)).returncode == 0
    assert (data.stat().st_mtime > 1, backups.stat().st_mtime, set(tmp_path.rglob("*"))) == (is_written, 1, before)


def test_the_probe_does_not_create_a_missing_directory(tmp_path):
    assert (run_probe(make_server(tmp_path / "data")).returncode, list(tmp_path.iterdir())) == (0, [])


def test_the_probe_is_recognized_and_never_wraps_itself():
    probe = make_write_probe(make_server("/it's data", exec={"command": ["true"]}), "/it's data")
    patched = make_server("/it's data", **probe)
    assert has_write_probe(patched)
    assert make_write_probe(patched, "/it's data") == probe


@pytest.mark.parametrize("own", [{}, {"exec": {"command": ["true"]}, "periodSeconds": 7, "failureThreshold": 1}])
def test_the_probe_outlasts_a_stall_of_three_minutes(own):
    probe = make_write_probe(make_server("/data", **own), "/data")
    assert probe["periodSeconds"] * (probe["failureThreshold"] - 1) > 180


@pytest.mark.parametrize("program", ["touch", "dd"])
@pytest.mark.parametrize(
    ("error", "code"),
    [("Read-only file system", 1), ("Input/output error", 1), ("No space left on device", 0), ("Permission denied", 0)],
)
def test_only_a_broken_mount_fails_the_probe(tmp_path, program, error, code):
    (tmp_path / "mysql").mkdir()
    (tmp_path / program).write_text(f"#!/bin/sh\necho '{program}: {error}' >&2; exit 1\n")
    (tmp_path / program).chmod(0o755)
    done = run_probe(make_server(tmp_path), env={"PATH": f"{tmp_path}:/bin"})
    assert (done.returncode, error in done.stdout) == (code, bool(code))


def test_the_present_command_still_runs(tmp_path):
    assert run_probe(make_server(tmp_path, exec={"command": ["sh", "-c", "exit 7"]})).returncode == 7


def test_an_image_that_may_lack_a_shell_gets_no_probe():
    assert make_write_probe(make_server("/data", image="etcd:3.6"), "/data") is None


def test_a_probe_that_the_user_has_extended_is_theirs():
    probe = make_write_probe(make_server("/data"), "/data")
    assert remove_write_step(probe) is None
    probe["exec"]["command"][2] += "; mariadb-admin ping"
    assert remove_write_step(probe) == probe
