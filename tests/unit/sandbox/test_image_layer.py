import ssl
import tarfile
from pathlib import Path

import pytest
from hamgr_sandbox.oci.layer import BuildError, Layer
from hamgr_sandbox.oci.packaged import compute_checksum, read_public_certificates
from hamgr_sandbox.oci.release import remove_local_files, restore_edited_files


def test_a_scanner_finds_the_distribution_and_the_packages_of_a_layer(tmp_path):
    layer = Layer()
    layer.add_programs(["sed"])
    layer.add_copyrights()
    layer.write(tmp_path / "layer.tar")
    with tarfile.open(tmp_path / "layer.tar") as archive:
        assert b"VERSION_ID=" in archive.extractfile("etc/os-release").read()
        assert b"\nVersion: " in archive.extractfile("var/lib/dpkg/status.d/libc6").read()


def test_openssl_loads_the_public_certificates_of_the_image():
    assert len(ssl.create_default_context(cadata=read_public_certificates()).get_ca_certs()) > 100


@pytest.fixture
def checksums(tmp_path):
    """Those of a package that has installed lib/os.py and settings."""
    (tmp_path / "lib").mkdir()
    files = [tmp_path / "lib/os.py", tmp_path / "settings"]
    for file in files:
        file.write_text("packaged")
    return {str(file): {compute_checksum(file)} for file in files}


def test_a_release_leaves_out_added_files_and_links_to_the_settings_of_the_host(tmp_path, checksums):
    (tmp_path / "lib/private").mkdir()
    (tmp_path / "lib/private/added.py").touch()
    (tmp_path / "lib/sitecustomize.py").symlink_to(tmp_path / "settings")
    layer = Layer()
    layer.add_tree(Path("/lib"), tmp_path / "lib")
    remove_local_files(layer, checksums, ())
    layer.write(tmp_path / "layer.tar")
    with tarfile.open(tmp_path / "layer.tar") as archive:
        assert archive.getnames() == ["lib", "lib/os.py"]


def test_a_release_is_refused_if_it_needs_a_library_of_no_package(tmp_path, checksums):
    (tmp_path / "lib/libssl.so").touch()
    layer = Layer()
    layer.add_installed(tmp_path / "lib/libssl.so")
    with pytest.raises(BuildError, match="belongs to no Debian package"):
        remove_local_files(layer, checksums, ())


def test_a_release_is_refused_if_an_edited_file_has_no_original(tmp_path, checksums):
    (tmp_path / "lib/os.py").write_text("edited")
    layer = Layer()
    layer.add_tree(Path("/lib"), tmp_path / "lib")
    with pytest.raises(BuildError, match=r"os\.py was edited"):
        restore_edited_files(layer, checksums, tmp_path)
