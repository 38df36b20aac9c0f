"""Prepares the layers of an image that leaves this machine. The sandbox's own images skip these slow steps."""

import importlib.util
import py_compile
import tempfile
from collections.abc import Collection, Mapping
from pathlib import Path

from hamgr_sandbox.oci.layer import PACKAGE_STATUS, BuildError, Layer, find_packages, list_dpkg_names
from hamgr_sandbox.oci.packaged import compute_checksum, download_package


def remove_local_files(layer: Layer, checksums: Mapping[str, Collection[str]], trusted: Collection[Path]) -> None:
    """Keep only the files that a package installed, and those below a trusted directory.

    Raises BuildError if the image needs a file that is in no package.
    """
    unwanted = []
    for target, source in layer.list_copies().items():
        if any(source.is_relative_to(folder) for folder in trusted):
            continue
        is_packaged = str(source.resolve()) in checksums
        is_link_to_settings = source.is_symlink() and source.readlink().is_absolute()  # sitecustomize.py, localtime
        if is_link_to_settings or (not is_packaged and not layer.is_required(target)):
            unwanted.append(target)
        elif not is_packaged:
            raise BuildError(f"it needs {source}, which belongs to no Debian package")
    layer.remove_files(unwanted)


def restore_edited_files(layer: Layer, checksums: Mapping[str, Collection[str]], scratch: Path) -> None:
    """Take each package with an edited file from Debian's mirror instead. Raises BuildError.

    `scratch` must exist until the layer is written.
    """
    copies = {target: source.resolve() for target, source in layer.list_copies().items()}
    packaged = [file for file in copies.values() if str(file) in checksums]
    edited = {file for file in packaged if compute_checksum(file) not in checksums[str(file)]}
    for package in find_packages(edited):
        tree = download_package(package, Path(tempfile.mkdtemp(dir=scratch)))
        control = (tree / "DEBIAN/control").read_text().rstrip()
        layer.add_text(PACKAGE_STATUS / package, f"{control}\nStatus: install ok installed\n")
        for target, file in copies.items():
            for original in (tree / name.lstrip("/") for name in list_dpkg_names(file)):
                if original.is_file() and not original.is_symlink():
                    layer.add_file(target, original)
                    edited.discard(file)
    if edited:
        raise BuildError(f"{min(edited)} was edited on this machine, and Debian's mirror has no original")


def compile_modules(layer: Layer) -> None:
    """Add fresh bytecode for each module: a container cannot write any, and would compile at every start."""
    with tempfile.TemporaryDirectory() as scratch:
        bytecode = Path(scratch, "module.pyc")
        for target, source in layer.list_copies().items():
            if target.suffix == ".py" and py_compile.compile(str(source), str(bytecode), str(target)):
                layer.add_bytes(importlib.util.cache_from_source(str(target)), bytecode.read_bytes())
