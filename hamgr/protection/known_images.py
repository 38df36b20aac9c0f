"""What hamgr knows about database images: the one table that all rules about an image read."""

from __future__ import annotations

import re
from dataclasses import dataclass

MYSQL, POSTGRES, REDIS = "mysql", "postgres", "redis"
"""The engines. MariaDB counts as MySQL: it has the same options and files."""
DATABASE_IMAGE = re.compile(r"mariadb|mysql|percona|postgres|postgis|timescale")
"""Matches any image that may hold an SQL server. Use it only where a wrong guess does no harm."""
_OFFICIAL, _BITNAMI, _CENTOS = "library", "bitnami(legacy|secure)?", "centos"


@dataclass(frozen=True, slots=True)
class KnownImage:
    """publisher, name: patterns for the last two parts of the repository.

    directory: where the server keeps its data by default. MAJOR stands for the major version.
    volume: the image's VOLUME. containerd mounts a temporary directory there, which hides a claim at a parent path.
    variables: those that move the directory, the strongest first, each with the path that is appended to its value.
    version_parts: how many numbers a tag needs to stay on one release series.
    majors: the versions to which the row applies.
    """

    publisher: str
    name: str
    engine: str
    directory: str
    volume: str = ""
    variables: tuple[tuple[str, str], ...] = ()
    version_parts: int = 1
    majors: range = range(1000)
    ignores_sigterm: bool = False

    @property
    def is_bitnami(self) -> bool:
        return self.publisher == _BITNAMI


_MYSQL_HOME, _POSTGRES_HOME = "/var/lib/mysql", "/var/lib/postgresql"
_PGDATA = (("PGDATA", ""),)
_BITNAMI_PGDATA = (("POSTGRESQL_DATA_DIR", ""), *_PGDATA, ("POSTGRESQL_VOLUME_DIR", "/data"))
KNOWN_IMAGES = (
    KnownImage(_OFFICIAL, "mariadb|mysql", MYSQL, _MYSQL_HOME, _MYSQL_HOME, version_parts=2),
    KnownImage(
        _OFFICIAL, "postgres", POSTGRES, f"{_POSTGRES_HOME}/data", f"{_POSTGRES_HOME}/data", _PGDATA, majors=range(18)
    ),
    KnownImage(
        _OFFICIAL, "postgres", POSTGRES, f"{_POSTGRES_HOME}/MAJOR/docker", _POSTGRES_HOME, _PGDATA, 1, range(18, 1000)
    ),
    KnownImage(_OFFICIAL, "redis", REDIS, "/data", "/data"),
    KnownImage(_BITNAMI, "mariadb", MYSQL, "/bitnami/mariadb/data", version_parts=2),
    KnownImage(_BITNAMI, "mysql", MYSQL, "/bitnami/mysql/data", version_parts=2),
    KnownImage(_BITNAMI, "postgresql", POSTGRES, "/bitnami/postgresql/data", variables=_BITNAMI_PGDATA),
    KnownImage(_BITNAMI, "redis", REDIS, "/bitnami/redis/data", variables=(("REDIS_DATA_DIR", ""),)),
    KnownImage(_CENTOS, "mariadb", MYSQL, _MYSQL_HOME, _MYSQL_HOME, version_parts=2, ignores_sigterm=True),
)


@dataclass(frozen=True, slots=True)
class Image:
    """An image's reference. version: the numbers with which its tag begins.

    rows: those of the table that may describe it. There are several if the tag does not tell the version.
    is_certain: False if only its name is known, and not its publisher, who may have built something else.
    """

    version: tuple[int, ...]
    has_digest: bool
    rows: tuple[KnownImage, ...]
    is_certain: bool

    @property
    def engine(self) -> str:
        """Empty for an unknown image."""
        return self.rows[0].engine if self.rows else ""

    @property
    def may_change_version(self) -> bool:
        """Whether it is a known image, and its next pull may bring another release series."""
        return not self.has_digest and any(len(self.version) < row.version_parts for row in self.rows)


def identify_image(reference: str) -> Image:
    """A registry or a mirror's prefix does not matter: `mirror.example/hub/library/mariadb` is the official image."""
    tagged, _, digest = reference.partition("@")
    *parents, last = tagged.split("/")
    name, _, tag = last.partition(":")
    numbers = re.match(r"\d{1,3}(\.\d+)*(?!\d)", tag)
    version = tuple(map(int, numbers[0].split("."))) if numbers else ()
    if parents and re.search(r"[.:]|^localhost$", parents[0]):
        del parents[0]  # the registry
    publisher = parents[-1] if parents else _OFFICIAL

    named = [row for row in KNOWN_IMAGES if re.fullmatch(row.name, name)]
    if version:
        named = [row for row in named if version[0] in row.majors]
    published = [row for row in named if re.fullmatch(row.publisher, publisher)]
    # Someone who copies an image to a registry of their own often drops its publisher.
    has_own_registry = not parents and "/" in tagged and not tagged.startswith(("docker.io/", "index.docker.io/"))
    rows = published + [row for row in named if row.is_bitnami] if has_own_registry else published
    return Image(version, bool(digest), tuple(rows or named), bool(published))
