"""Writes the hamgr image as an OCI archive. `make image` runs it in a new virtual environment."""

import argparse
import sys
import tempfile
from pathlib import Path

import hamgr_agents

import hamgr
from hamgr.api.exits import Exit
from hamgr_sandbox.oci.layer import BuildError, Layer
from hamgr_sandbox.oci.packaged import read_checksums
from hamgr_sandbox.oci.recipes import RECIPES
from hamgr_sandbox.oci.release import compile_modules, remove_local_files, restore_edited_files
from hamgr_sandbox.oci.store import write_archive


def write_release(reference: str, archive: Path, scratch: Path) -> None:
    """Raises BuildError, OSError."""
    checksums = read_checksums()
    trusted = [Path(folder) for folder in (sys.prefix, *hamgr.__path__, *hamgr_agents.__path__)]
    if sys.base_prefix != "/usr":  # this Python is in no Debian package
        trusted.append(Path(sys.base_prefix).resolve())

    def finish(layer: Layer) -> None:
        remove_local_files(layer, checksums, trusted)
        restore_edited_files(layer, checksums, scratch)
        compile_modules(layer)

    write_archive(RECIPES["hamgr"], reference, archive, finish)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m hamgr_sandbox.oci", description=__doc__)
    parser.add_argument("reference", help="the image's name, REPOSITORY/hamgr:TAG")
    parser.add_argument("archive", type=Path)
    options = parser.parse_args()
    try:
        options.archive.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as scratch:
            write_release(options.reference, options.archive, Path(scratch))
    except (BuildError, OSError) as error:
        parser.exit(Exit.UNAVAILABLE, f"cannot build the image: {error}\nThe Containerfile builds on any system.\n")
    print(f"wrote hamgr {hamgr.__version__} to {options.archive}; to push it:")
    print(f"  skopeo copy oci-archive:{options.archive} docker://{options.reference}")


if __name__ == "__main__":
    main()
