"""Files that users name are read up to a limit, and without their byte-order mark."""

from pathlib import Path

import pytest

from hamgr.cli import connection
from hamgr.cli.main import main
from hamgr.daemon import settings
from hamgr.files import read_text_file
from hamgr.kube.connection import Connection, KubeConfig
from hamgr.kube.errors import BadConfiguration

SETTINGS = (
    "cluster: t\nnode: n1\netcd: {endpoints: ['https://127.0.0.1:1'], ca: ca, user: u, password-file: password}\n"
)


@pytest.fixture(autouse=True)
def authority(tmp_path):
    (tmp_path / "ca").write_text("-----BEGIN CERTIFICATE-----")


@pytest.fixture
def huge(tmp_path):
    with (tmp_path / "huge.json").open("wb") as file:
        file.truncate(200 << 20)
    return tmp_path / "huge.json"


def test_huge_settings_are_refused(huge, capsys):
    assert main(["--config", str(huge), "status"]) == 66
    assert "it is larger than 16 MiB" in capsys.readouterr().err
    with pytest.raises(OSError, match="it is larger than 16 MiB"):
        settings.load_settings(huge)


def test_a_huge_kubeconfig_is_refused(huge):
    with pytest.raises(BadConfiguration, match="it is larger than 16 MiB"):
        Connection(KubeConfig(huge))


def test_a_password_file_that_never_ends_is_refused(tmp_path, capsys):
    (tmp_path / "hamgrd.yaml").write_text(SETTINGS)
    (tmp_path / "password").symlink_to("/dev/zero")
    assert main(["--config", str(tmp_path / "hamgrd.yaml"), "status"]) == 78
    assert "it is larger than 16 MiB" in capsys.readouterr().err


def test_a_byte_order_mark_is_no_part_of_a_password(tmp_path):
    file = tmp_path / "hamgrd.yaml"
    file.write_text(SETTINGS, "utf-8-sig")
    (tmp_path / "password").write_text("sécret\r\n", "utf-8-sig")
    assert settings.store_config(settings.load_settings(file), tmp_path).password == "sécret"
    assert connection.store_config(connection.Target(config=file)).password == "sécret"


def test_a_file_in_another_encoding_is_refused_without_its_content(tmp_path):
    (tmp_path / "password").write_text("sécret", "utf-16")
    with pytest.raises(OSError, match=r"it is not UTF-8 text: '.*/password'$"):
        read_text_file(tmp_path / "password")


def test_a_file_of_the_kernel_is_read():
    path = Path("/proc/sys/kernel/random/boot_id")
    assert read_text_file(path) == path.read_text()
