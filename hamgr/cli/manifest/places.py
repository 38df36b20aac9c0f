"""Where dumps are copied to and loaded from, as the owner names these places. Pure."""

import re
from dataclasses import dataclass

RCLONE_IMAGE = "rclone/rclone:1.73.3"
_REMOTE = re.compile(r"[\w.+@][\w.+@ -]*:.+")  # rclone takes any other target for a local folder, and succeeds
_STEM = re.compile(r"(.+?)(?:_\d+-\d+-\d+(?:,\d+-\d+-\d+)*)?\.sql\.gz")
_LONGEST = 1000  # S3 takes 1024 bytes for an object's name


@dataclass(frozen=True, slots=True)
class Bucket:
    """folder: REMOTE:BUCKET/PATH. secret: it has the key rclone.conf. image: rclone's."""

    folder: str
    secret: str
    image: str = RCLONE_IMAGE


@dataclass(frozen=True, slots=True)
class DumpFile:
    """bucket: None for a file on the dumps' claim."""

    name: str
    bucket: Bucket | None = None

    @property
    def accounts(self) -> str:
        """The name of the file beside it."""
        stem = _STEM.fullmatch(self.name)
        assert stem is not None
        return f"{stem[1]}.accounts.sql"

    def __str__(self) -> str:
        return f"{self.bucket.folder}/{self.name}" if self.bucket else self.name


def parse_folder(text: str) -> str:
    """Return REMOTE:BUCKET/PATH without a last slash. Raises ValueError."""
    _check_printable(text)
    folder = text.rstrip("/")
    if not _REMOTE.fullmatch(folder) or folder.partition(":")[2].startswith("//"):
        raise ValueError(f"{text!r} is not REMOTE:BUCKET/PATH, where REMOTE is a section of your rclone.conf")
    return folder


def split_file(text: str) -> tuple[str, str]:
    """Return the folder and the name of a dump. The folder is empty for the dumps' claim. Raises ValueError."""
    _check_printable(text)
    folder, slash, name = text.rpartition("/")
    if not _STEM.fullmatch(name):
        raise ValueError(f"{text!r} names no file that ends in .sql.gz. The newest dump may be that of an empty server")
    if slash and ":" not in folder:
        raise ValueError(f"{text!r} is not REMOTE:BUCKET/PATH/FILE. For a dump on the claim, give only its name")
    return (parse_folder(folder) if slash else ""), name


def _check_printable(text: str) -> None:
    if len(text) > _LONGEST or not text.isprintable():
        raise ValueError(f"it has over {_LONGEST} characters, or one that cannot be printed")
