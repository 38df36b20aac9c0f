"""The one table of database servers: how to recognize each, and where its images keep their data."""

import re
from collections.abc import Collection
from dataclasses import dataclass
from functools import lru_cache

MYSQL, POSTGRES, MONGODB, REDIS = "mysql", "postgres", "mongodb", "redis"
"""The engines. A fork counts as its original: MariaDB has MySQL's options and files, and Valkey has Redis's."""


@dataclass(frozen=True, slots=True)
class OwnStart:
    """variable: has the server's arguments. files: its option files, in their order.

    defaults: the options that matter in the last of those files, which the image creates unless it is there.
    """

    variable: str
    files: tuple[str, ...]
    defaults: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Layout:
    """Where one family of images keeps its data.

    images: a pattern for the PUBLISHER/NAME of the images that are known to have this layout.
    directory: the server's default. MAJOR stands for the major version.
    volume: the image's VOLUME. containerd mounts a temporary directory there, which hides a claim at a parent path.
    variables: those that move the directory, the strongest first, each with the path that is appended to its value.
    majors: the versions to which the row applies.
    is_common: an image of any other publisher may be a copy of these, or be built on them.
    start: how its own start script passes options to the server, if it ignores the container's `args`.
    """

    images: str
    directory: str
    volume: str = ""
    variables: tuple[tuple[str, str], ...] = ()
    majors: range = range(1000)
    is_common: bool = False
    ignores_sigterm: bool = False
    start: OwnStart | None = None

    @property
    def is_bitnami(self) -> bool:
        return self.images.startswith(_BITNAMI)


@dataclass(frozen=True, slots=True)
class Engine:
    """names: a pattern for one word in the last name of its images. programs: a pattern for its server's program.

    question: how to ask a running server for its data directory. other_ports: what else its images may listen on.
    version_parts: how many numbers a tag needs to stay on one release series.
    """

    name: str
    names: str
    programs: str
    port: int
    question: str
    layouts: tuple[Layout, ...]
    version_parts: int = 1
    other_ports: tuple[int, ...] = ()

    def may_listen_on(self, port: int) -> bool:
        """Owners who move a server's port mostly take one of the next."""
        return self.port <= port < self.port + 10 or port in self.other_ports


_BITNAMI = "bitnami(legacy|secure)?/"
_MYSQL_HOME, _POSTGRES_HOME = "/var/lib/mysql", "/var/lib/postgresql"
_PGDATA = (("PGDATA", ""),)
_BITNAMI_PGDATA = (("POSTGRESQL_DATA_DIR", ""), *_PGDATA, ("POSTGRESQL_VOLUME_DIR", "/data"))
_LINUXSERVER = OwnStart("CLI_OPTS", ("/etc/my.cnf", "/etc/my.cnf.d/*.cnf", "/config/custom.cnf"), ("log_bin",))


def _make_bitnami_layout(name: str, below: str = "data", variables: tuple[tuple[str, str], ...] = ()) -> Layout:
    return Layout(f"{_BITNAMI}{name}.*", f"/bitnami/{name}/{below}", variables=variables, is_common=True)


def _make_postgres_layout(directory: str, volume: str, majors: range) -> Layout:
    return Layout("library/postgres", directory, volume, _PGDATA, majors, is_common=True)


# The first engine that an image's name mentions counts: percona-server-mongodb is no MySQL.
ENGINES = (
    Engine(
        MONGODB,
        names="mongo(db?)?",
        programs="mongod",
        port=27017,
        question="db.serverCmdLineOpts()",
        layouts=(
            Layout("library/mongo", "/data/db", "/data/db", is_common=True),
            _make_bitnami_layout("mongodb", "data/db"),
        ),
    ),
    Engine(
        POSTGRES,
        names=(
            "postgres(ql)?|pgsql|postgis|pgvector|pgvecto|pgrouting|pgduckdb|pgautoupgrade|timescaledb"
            "|paradedb|citus|spilo|pgroonga"
        ),
        programs="postgres|postmaster|pg_ctl|run-postgresql",
        port=5432,
        question="SHOW data_directory",
        layouts=(
            _make_postgres_layout(f"{_POSTGRES_HOME}/data", f"{_POSTGRES_HOME}/data", range(18)),
            _make_postgres_layout(f"{_POSTGRES_HOME}/MAJOR/docker", _POSTGRES_HOME, range(18, 1000)),
            _make_bitnami_layout("postgresql", variables=_BITNAMI_PGDATA),
            Layout(".*/timescaledb-ha", "/home/postgres/pgdata/data", variables=_PGDATA),
            Layout(".*/spilo.*", "/home/postgres/pgdata/pgroot/data", variables=(*_PGDATA, ("PGROOT", "/data"))),
            Layout(r"(sclorg|centos|fedora|rhel\d+|rhscl)/postgresql-\d.*", "/var/lib/pgsql/data/userdata"),
        ),
    ),
    Engine(
        REDIS,
        names="redis(earch|graph|mod|timeseries)?|rejson|valkey|keydb|redict|falkordb|dragonfly",
        programs="(redis|redis-stack|valkey|keydb|redict)-server|dragonfly",
        port=6379,
        other_ports=(8001,),
        question="CONFIG GET dir",
        layouts=(
            Layout("library/redis|valkey/valkey", "/data", "/data", is_common=True),
            _make_bitnami_layout("redis", variables=(("REDIS_DATA_DIR", ""),)),
            _make_bitnami_layout("valkey", variables=(("VALKEY_DATA_DIR", ""),)),
        ),
    ),
    Engine(
        MYSQL,
        names="mariadbd?|mysqld?|percona|greatsql",
        programs="(mysqld|mariadbd)([-_]safe)?|run-mysqld",
        port=3306,
        other_ports=(33060,),
        question="SELECT @@datadir",
        layouts=(
            Layout("library/(mariadb|mysql)", _MYSQL_HOME, _MYSQL_HOME, is_common=True),
            _make_bitnami_layout("mariadb"),
            _make_bitnami_layout("mysql"),
            Layout("centos/mariadb", _MYSQL_HOME, _MYSQL_HOME, ignores_sigterm=True),
            Layout(r"(sclorg|centos|fedora|rhel\d+|rhscl)/(mariadb|mysql)-\d.*", f"{_MYSQL_HOME}/data"),
            Layout("linuxserver/mariadb", "/config/databases", "/config", (("DATADIR", ""),), start=_LINUXSERVER),
        ),
        version_parts=2,
    ),
)

# Words that mark a program that may have a server's port without being one. Percona's proxies have an operator's image.
_PROXY = re.compile(r"\w*proxy\w*|router|pooler|pgbouncer|pgpool|sentinel|operator|connector|sidecar|exporter|nginx")
# These also mark a client, or an application that only names its database.
_TOOL = re.compile(
    rf"{_PROXY.pattern}|clients?|cli|shell|tools?|toolkit|metrics|monitor|agent|init|controller|manager"
    r"|\w*backups?|\w*dump|pgbackrest|restore|migrat\w+"
    r"|admin|ui|web|express|commander|insight|workbench|meta|mcp|zabbix|apache|php"
)
# Only as the last word: redis-worker is an application, but worker-redis is its Redis.
_APPLICATION = re.compile("api|worker|consumer|producer|reader|sync|seed")
# Oracle and MariaDB name the server only in the path before these.
_EDITION = re.compile("(community|enterprise)-server")
_POSTGRES_MAJORS = range(9, 40)  # any other number in a tag is a version of the image, or of an extension


@dataclass(frozen=True, slots=True)
class Image:
    """What an image's reference tells. engine: None for an unknown image. version: the server's, as far as it shows.

    layouts: those that it may have. is_known: its publisher tells which; otherwise it has one of the common ones.
    has_plain_name: its last name is only that of the server, unlike shop-mariadb, which may be an application.
    """

    engine: Engine | None = None
    version: tuple[int, ...] = ()
    layouts: tuple[Layout, ...] = ()
    is_known: bool = False
    has_plain_name: bool = False
    has_digest: bool = False

    @property
    def is_bitnami(self) -> bool:
        return self.is_known and self.layouts[0].is_bitnami

    @property
    def ignores_sigterm(self) -> bool:
        return self.is_known and self.layouts[0].ignores_sigterm

    @property
    def may_change_version(self) -> bool:
        """Whether its next pull may bring another release series of a known server."""
        if self.engine is None or self.has_digest or not self.has_plain_name:
            return False
        return len(self.version) < self.engine.version_parts


def find_engine_of_program(program: str) -> Engine | None:
    return next((engine for engine in ENGINES if re.fullmatch(engine.programs, program)), None)


def is_tool(name: str) -> bool:
    """Return whether the name of an image, a container or a script marks something that is no database server."""
    return any(map(_TOOL.fullmatch, _split_words(_read_last_name(name))))


def find_engine_on_port(reference: str, ports: Collection[int]) -> Engine | None:
    """Return the server that the image names, if it has that server's port, even as mysql-with-backup or web-mysql."""
    name = _read_last_name(reference)
    engine = _find_engine_of_name(name)
    is_proxy = any(map(_PROXY.fullmatch, _split_words(name)))
    return engine if engine and engine.port in ports and not is_proxy else None


@lru_cache(maxsize=4096)
def identify_image(reference: str, engine: Engine | None = None) -> Image:
    """Recognize a server by the image's last name, in any registry. engine: the one that it is known to start."""
    tagged, _, digest = reference.partition("@")
    *parents, last = tagged.split("/")
    name, _, tag = last.partition(":")
    named = _find_engine_of_name("/".join(parents[-1:]) if _EDITION.fullmatch(name) else name)
    is_other = is_tool(name) or any(map(_APPLICATION.fullmatch, _split_words(name)[-1:]))
    engine = engine or (None if is_other else named)
    if engine is None:
        return Image()
    version = _read_version(engine, name, tag) if named is engine else ()
    layouts = [each for each in engine.layouts if not version or version[0] in each.majors]
    own = [each for each in layouts if re.fullmatch(each.images, f"{_find_publisher(parents)}/{name}")]
    common = [each for each in layouts if each.is_common]
    has_plain_name = bool(re.fullmatch(engine.names, name))
    return Image(engine, version, tuple(own or common), bool(own), has_plain_name, bool(digest))


def is_mariadb(reference: str) -> bool:
    """Return whether the image's name says that it is MariaDB, and not only of MySQL's family."""
    return identify_image(reference).engine is not None and "mariadb" in _read_last_name(reference)


def _read_last_name(reference: str) -> str:
    return reference.rpartition("/")[2].partition(":")[0].partition("@")[0]


def _split_words(name: str) -> list[str]:
    return re.findall("[a-z]+", name.lower())


def _find_engine_of_name(name: str) -> Engine | None:
    words = _split_words(name)
    return next((engine for engine in ENGINES if any(re.fullmatch(engine.names, word) for word in words)), None)


def _find_publisher(parents: list[str]) -> str:
    """Only Docker Hub's `library` means the official images. It is also the default project of other registries."""
    has_registry = bool(parents and re.search(r"[.:]|^localhost$", parents[0]))
    is_docker_hub = not has_registry or parents[0] in ("docker.io", "index.docker.io")
    projects = parents[1:] if has_registry else parents
    publisher = projects[-1] if projects else "library"
    return publisher if is_docker_hub or publisher != "library" else ""


def _read_version(engine: Engine, name: str, tag: str) -> tuple[int, ...]:
    numbers = re.match(r"\d{1,3}(\.\d+)*(?!\d)", tag)
    version = tuple(map(int, numbers[0].split("."))) if numbers else ()
    if engine.name != POSTGRES:
        return version
    if named := re.search(r"(?<![a-z])(?:pg|postgres(?:ql)?)-?(\d\d)(?!\d)", f"{tag} {name}"):
        return (int(named[1]),)
    # An extension's tag begins with the extension's version, except that of PostGIS and of images built on it.
    shows_server = re.search("postg|pgsql|pgrouting|pgduckdb|pgautoupgrade", name)
    return version if shows_server and version and version[0] in _POSTGRES_MAJORS else ()
