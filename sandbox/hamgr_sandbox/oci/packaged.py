"""What Debian's packages contain, as opposed to this machine's additions and edits."""

import hashlib
import os
import subprocess
from functools import cache
from pathlib import Path

from hamgr_sandbox.oci.layer import BuildError, query_dpkg

_DPKG_INFO = Path("/var/lib/dpkg/info")


def read_checksums(packages: str = "*") -> dict[str, set[str]]:
    """Return the MD5 sums of the files of the packages that match a pattern, by real path.

    A path has several if one package diverts the file of another.
    """
    resolve = cache(os.path.realpath)  # dpkg knows some files by their path from before /bin and /lib moved below /usr
    checksums: dict[str, set[str]] = {}
    for listing in _DPKG_INFO.glob(f"{packages}.md5sums"):
        for line in listing.read_text(errors="surrogateescape").splitlines():
            checksum, _, path = line.partition("  ")
            folder, name = os.path.split(f"/{path}")
            checksums.setdefault(os.path.join(resolve(folder), name), set()).add(checksum)
    for line in query_dpkg("--show", "--showformat=${Conffiles}\n", packages).splitlines():
        if len(words := line.split()) == 2:
            checksums.setdefault(words[0], set()).add(words[1])
    return checksums


def compute_checksum(file: Path) -> str:
    return hashlib.md5(file.read_bytes(), usedforsecurity=False).hexdigest()


def download_package(package: str, directory: Path) -> Path:
    """Unpack a package from apt's mirror below an empty directory, and return the tree. Raises BuildError.

    A mirror drops old versions, so this takes the current one if the installed one is gone.
    """
    tree = directory / "tree"
    installed = query_dpkg("--show", "--showformat=${Version}", package)
    for wanted in (f"{package}={installed}", package):
        done = subprocess.run(["apt-get", "download", wanted], cwd=directory, capture_output=True, check=False)
        if done.returncode == 0:
            (archive,) = directory.glob("*.deb")
            done = subprocess.run(["dpkg-deb", "--raw-extract", archive, tree], capture_output=True, check=False)
            break
    if done.returncode:
        reason = done.stderr.decode(errors="replace").strip()
        raise BuildError(f"{package} was edited on this machine, and its original is unavailable: {reason}")
    return tree


def read_public_certificates() -> str:
    """Return the authorities that Debian ships. The machine's own bundle also has those that its owner added."""
    checksums = read_checksums("ca-certificates")
    files = {Path(name): sums for name, sums in checksums.items() if name.startswith("/usr/share/ca-certificates/")}
    intact = [file for file, sums in files.items() if file.exists() and compute_checksum(file) in sums]
    return "\n".join(file.read_text() for file in sorted(intact))
