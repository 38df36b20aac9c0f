"""One image layer: a selection of this machine's files, written as a tar archive."""

import io
import os
import re
import shutil
import subprocess
import tarfile
from collections.abc import Collection, Iterable
from pathlib import Path

SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PACKAGE_STATUS = Path("/var/lib/dpkg/status.d")


class BuildError(Exception):
    """An image cannot be built; the text names what is missing."""


def list_programs(packages: Iterable[str]) -> list[str]:
    """Return the paths of the programs of installed Debian packages."""
    paths = query_dpkg("--listfiles", *packages).splitlines()
    return [path for path in paths if re.fullmatch(r"(/usr)?/bin/[^/]+", path) and os.path.exists(path)]


def list_dpkg_names(file: Path) -> set[str]:
    """dpkg knows some files by their path from before /bin and /lib moved below /usr."""
    return {str(file), str(file).removeprefix("/usr")}


def find_packages(files: Iterable[Path]) -> set[str]:
    """Return the Debian packages that these files belong to."""
    names = [name for file in files for name in list_dpkg_names(file)]
    return set(re.findall(r"^([-+.a-z0-9]+)[:,]", query_dpkg("--search", *names), re.MULTILINE))


def query_dpkg(*arguments: str) -> str:
    try:
        return subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True, check=False).stdout
    except FileNotFoundError as error:
        raise BuildError("images are built from Debian packages, and this machine has no dpkg-query") from error


class Layer:
    """Files by their absolute path in the image. They belong to root and are readable by all, unless stated."""

    def __init__(self) -> None:
        self._entries: dict[Path, tuple[tarfile.TarInfo, Path | bytes | None]] = {}
        self._required: set[Path] = set()

    def add_programs(self, names: Iterable[str]) -> None:
        """Add installed programs and their shared libraries. Raises BuildError."""
        paths = []
        for name in names:
            found = shutil.which(name, path=SEARCH_PATH)
            if found is None:
                raise BuildError(f"{name} is not installed on this machine")
            paths.append(Path(found))
            self.add_installed(Path(found))
        self.add_libraries(paths)

    def add_libraries(self, binaries: Iterable[Path], bundled: Path | None = None) -> None:
        """Add the shared libraries that the binaries load, except those below `bundled`."""
        # ldd fails for scripts and static programs, and still lists the libraries of the others.
        listed = subprocess.run(["ldd", *binaries], capture_output=True, text=True, check=False).stdout
        for library in map(Path, set(re.findall(r"(/\S+) \(0x", listed))):
            if bundled is None or not library.is_relative_to(bundled):
                self.add_installed(library)

    def add_copyrights(self) -> None:
        """Add the copyright file of each Debian package that the layer has a file of, and its status for scanners."""
        files = [source for source in self.list_copies().values() if source.is_relative_to("/usr")]
        for package in find_packages(files):
            self.add_installed(Path("/usr/share/doc", package, "copyright"))
            self.add_text(PACKAGE_STATUS / package, query_dpkg("--status", package))
        for name in ("/etc/os-release", "/etc/debian_version"):
            self.add_installed(Path(name))

    def add_installed(self, path: Path) -> None:
        """Add a file at its own path, with each symbolic link on the way to it."""
        path = Path(os.path.normpath(path))
        for step in (*reversed(path.parents), path):
            if step.is_symlink():
                self.add_link(step, step.readlink())
                self.add_installed(step.parent / step.readlink() / path.relative_to(step))
                return
        if path.is_file():
            self.add_file(path, path)
            self._required.add(path)

    def add_tree(self, target: Path, source: Path, skip: Collection[str] = ()) -> None:
        """Add the files below `source`, except in directories named in `skip`."""
        for folder, folders, files in os.walk(source):
            folders[:] = [name for name in folders if name not in skip]
            for file in (Path(folder, name) for name in files):
                if file.is_file():
                    self.add_file(target / file.relative_to(source), file)

    def add_file(self, target: Path, source: Path) -> None:
        """Add a copy of a file. Its modification time is kept, or Python would ignore its bytecode."""
        stat = source.stat()
        info = self._add(target, tarfile.REGTYPE, 0o755 if stat.st_mode & 0o100 else 0o644, source)
        info.size, info.mtime = stat.st_size, int(stat.st_mtime)

    def add_text(self, target: Path | str, text: str, mode: int = 0o644) -> None:
        self.add_bytes(target, text.encode(), mode)

    def add_bytes(self, target: Path | str, data: bytes, mode: int = 0o644) -> None:
        self._add(Path(target), tarfile.REGTYPE, mode, data).size = len(data)

    def add_link(self, path: Path | str, destination: Path | str) -> None:
        self._add(Path(path), tarfile.SYMTYPE, 0o777).linkname = str(destination)

    def add_directory(self, path: Path | str, mode: int = 0o755, owner: int = 0) -> None:
        info = self._add(Path(path), tarfile.DIRTYPE, mode)
        info.uid = info.gid = owner

    def _add(self, path: Path, kind: bytes, mode: int, content: Path | bytes | None = None) -> tarfile.TarInfo:
        if path.parent.name and path.parent not in self._entries:
            self.add_directory(path.parent)
        info = tarfile.TarInfo(str(path).lstrip("/"))
        info.type, info.mode = kind, mode
        self._entries[path] = info, content
        return info

    def list_copies(self) -> dict[Path, Path]:
        """Return the source on this machine of each copied file, by its path in the image."""
        return {target: source for target, (_, source) in self._entries.items() if isinstance(source, Path)}

    def is_required(self, target: Path) -> bool:
        """Whether a file was asked for by name or as a library, and did not merely come with a directory."""
        return target in self._required

    def remove_files(self, targets: Collection[Path]) -> None:
        """Remove files, and the directories that held nothing else."""
        candidates = {path for target in targets for path in (target, *target.parents)}
        occupied = {folder for path in self._entries.keys() - candidates for folder in path.parents}
        for path in candidates - occupied:
            self._entries.pop(path, None)

    def write(self, path: Path) -> None:
        """Write the archive. The same files give the same bytes."""
        with tarfile.open(path, "w") as archive:
            for name in sorted(self._entries):
                info, content = self._entries[name]
                with content.open("rb") if isinstance(content, Path) else io.BytesIO(content or b"") as data:
                    archive.addfile(info, data)
