import tarfile

from hamgr_sandbox.oci.layer import Layer


def test_a_scanner_finds_the_distribution_and_the_packages_of_a_layer(tmp_path):
    layer = Layer()
    layer.add_programs(["sed"])
    layer.add_copyrights()
    layer.write(tmp_path / "layer.tar")
    with tarfile.open(tmp_path / "layer.tar") as archive:
        assert b"VERSION_ID=" in archive.extractfile("etc/os-release").read()
        assert b"\nVersion: " in archive.extractfile("var/lib/dpkg/status.d/libc6").read()
