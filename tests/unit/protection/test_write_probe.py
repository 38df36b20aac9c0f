"""The liveness probe that the doctor prints, run by a real shell."""

import subprocess

import pytest

from hamgr.protection.servers import Server
from hamgr.protection.write_probe import FILE, has_write_probe, is_slow_to_fail, make_write_probe


def make_server(path, image="mariadb:11", **probe):
    return Server({"name": "main", "image": image, "livenessProbe": probe}, {}, (str(path),))


def run_probe(server, **options):
    command = make_write_probe(server)["exec"]["command"]
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


def test_the_probe_writes_one_block_and_is_recognized(tmp_path):
    (path := tmp_path / "my data").mkdir()
    assert (run_probe(make_server(path)).returncode, (path / FILE).stat().st_size) == (0, 4096)
    patched = make_server(path, **make_write_probe(make_server(path)))
    assert (has_write_probe(make_server(path)), has_write_probe(patched), is_slow_to_fail(patched)) == (
        False,
        True,
        False,
    )


@pytest.mark.parametrize(
    ("error", "code"),
    [("Read-only file system", 1), ("Input/output error", 1), ("No space left on device", 0), ("Permission denied", 0)],
)
def test_only_a_broken_mount_fails_the_probe(tmp_path, error, code):
    (tmp_path / "dd").write_text(f"#!/bin/sh\necho 'dd: {error}' >&2; exit 1\n")
    (tmp_path / "dd").chmod(0o755)
    done = run_probe(make_server(tmp_path), env={"PATH": f"{tmp_path}:/bin"})
    assert (done.returncode, error in done.stdout) == (code, bool(code))


def test_the_present_command_still_runs_after_the_write(tmp_path):
    assert run_probe(make_server(tmp_path, exec={"command": ["sh", "-c", "exit 7"]})).returncode == 7
    assert (tmp_path / FILE).exists()


def test_a_client_that_a_shell_starts_as_its_child_is_slow_to_fail():
    assert is_slow_to_fail(make_server("/data", exec={"command": ["/bin/sh", "-c", "mariadb -e 'INSERT ...'"]}))


def test_an_image_that_may_lack_a_shell_gets_no_probe():
    assert make_write_probe(make_server("/data", image="etcd:3.6")) is None
