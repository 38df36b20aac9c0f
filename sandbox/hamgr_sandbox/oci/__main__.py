"""Writes the hamgr image as an OCI archive: `make image`."""

import argparse
from pathlib import Path

from hamgr.api.exits import Exit
from hamgr_sandbox.oci.layer import BuildError
from hamgr_sandbox.oci.recipes import RECIPES
from hamgr_sandbox.oci.store import write_archive


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m hamgr_sandbox.oci", description=__doc__)
    parser.add_argument("reference", help="the image's name, REPOSITORY/hamgr:TAG")
    parser.add_argument("archive", type=Path)
    options = parser.parse_args()
    try:
        options.archive.parent.mkdir(parents=True, exist_ok=True)
        write_archive(RECIPES["hamgr"], options.reference, options.archive)
    except (BuildError, OSError) as error:
        parser.exit(Exit.UNAVAILABLE, f"cannot build the image: {error}\n")
    print(f"wrote {options.archive}; to push it:")
    print(f"  skopeo copy oci-archive:{options.archive} docker://{options.reference}")


if __name__ == "__main__":
    main()
