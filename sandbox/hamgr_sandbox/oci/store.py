"""Images in the OCI image layout: blobs by digest, and archives that container engines load."""

import hashlib
import json
import platform
import tarfile
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from hamgr_sandbox.oci.layer import SEARCH_PATH, Layer

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
_CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
_LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}

Descriptor = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Recipe:
    """An image: the functions that build its layers, lowest first, and how its containers start."""

    layers: tuple[Callable[[], Layer], ...]
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    user: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)


class ImageStore:
    """Builds images into a directory. A layer that several images share is built once. Not thread-safe."""

    def __init__(
        self, directory: Path, *, with_copyrights: bool = False, finish: Callable[[Layer], None] | None = None
    ) -> None:
        self._with_copyrights, self._finish = with_copyrights, finish
        self._blobs = directory / "blobs" / "sha256"
        self._blobs.mkdir(parents=True, exist_ok=True)
        self._unfinished = directory / "unfinished"
        self._layers: dict[Callable[[], Layer], Descriptor] = {}

    def blob_path(self, digest: str) -> Path:
        return self._blobs / digest.removeprefix("sha256:")

    def build(self, recipe: Recipe) -> Descriptor:
        """Return the descriptor of the image's manifest. Raises BuildError, OSError."""
        layers = [self._build_layer(make) for make in recipe.layers]
        config = {
            "architecture": _ARCHITECTURES.get(platform.machine(), platform.machine()),
            "os": "linux",
            "config": {
                "Entrypoint": recipe.entrypoint,
                "Cmd": recipe.command,
                "Env": [f"{name}={value}" for name, value in {"PATH": SEARCH_PATH, **recipe.env}.items()],
                "User": recipe.user,
                "Labels": dict(recipe.labels),
            },
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]},
        }
        manifest = {"config": self._store_json(config, _CONFIG_TYPE), "layers": layers}
        return self._store_json({"schemaVersion": 2, "mediaType": MANIFEST_TYPE, **manifest}, MANIFEST_TYPE)

    def _build_layer(self, make: Callable[[], Layer]) -> Descriptor:
        if make not in self._layers:
            layer = make()
            if self._with_copyrights:
                layer.add_copyrights()
            if self._finish:
                self._finish(layer)
            layer.write(self._unfinished)
            self._layers[make] = self._commit_blob(_LAYER_TYPE)
        return self._layers[make]

    def _store_json(self, document: object, media_type: str) -> Descriptor:
        self._unfinished.write_text(json.dumps(document))
        return self._commit_blob(media_type)

    def _commit_blob(self, media_type: str) -> Descriptor:
        with self._unfinished.open("rb") as file:
            digest = f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"
        size = self._unfinished.rename(self.blob_path(digest)).stat().st_size
        return {"mediaType": media_type, "digest": digest, "size": size}


def write_archive(recipe: Recipe, reference: str, path: Path, finish: Callable[[Layer], None] | None = None) -> None:
    """Write the image `reference` as an OCI archive. `finish` edits each layer. Raises BuildError, OSError."""
    with tempfile.TemporaryDirectory(dir=path.parent) as scratch:
        layout = Path(scratch)
        names = {"org.opencontainers.image.ref.name": reference, "io.containerd.image.name": reference}
        manifest = ImageStore(layout, with_copyrights=True, finish=finish).build(recipe) | {"annotations": names}
        (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [manifest]}))
        (layout / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}))
        with tarfile.open(path, "w") as archive:
            for entry in sorted(layout.iterdir()):
                archive.add(entry, entry.name)
