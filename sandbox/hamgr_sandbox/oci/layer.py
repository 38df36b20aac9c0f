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


class BuildError(Exception):
    """An image cannot be built; the text names what is missing."""


def list_programs(packages: Iterable[str]) -> list[str]:
    """Return the paths of the programs of installed Debian packages."""
    paths = _query_dpkg("--listfiles", *packages).splitlines()
    return [path for path in paths if re.fullmatch(r"(/usr)?/bin/[^/]+", path) and os.path.exists(path)]


def _query_dpkg(*arguments: str) -> str:
    try:
        return subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True, check=False).stdout
    except FileNotFoundError as error:
        raise BuildError("images are built from Debian packages, and this machine has no dpkg-query") from error


class Layer:
    """Files by their absolute path in the image. They belong to root and are readable by all, unless stated."""

    def __init__(self) -> None:
        self._entries: dict[Path, tuple[tarfile.TarInfo, Path | bytes | None]] = {}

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
        files = [str(source) for _, source in self._entries.values() if isinstance(source, Path)]
        # dpkg knows some files by their path from before /bin and /lib moved below /usr.
        names = [name for file in files if file.startswith("/usr/") for name in (file, file.removeprefix("/usr"))]
        for package in set(re.findall(r"^([-+.a-z0-9]+)[:,]", _query_dpkg("--search", *names), re.MULTILINE)):
            self.add_installed(Path("/usr/share/doc", package, "copyright"))
            self.add_text(Path("/var/lib/dpkg/status.d", package), _query_dpkg("--status", package))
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
        self._add(Path(target), tarfile.REGTYPE, mode, text.encode()).size = len(text.encode())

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

    def write(self, path: Path) -> None:
        """Write the archive. The same files give the same bytes."""
        with tarfile.open(path, "w") as archive:
            for name in sorted(self._entries):
                info, content = self._entries[name]
                with content.open("rb") if isinstance(content, Path) else io.BytesIO(content or b"") as data:
                    archive.addfile(info, data)
