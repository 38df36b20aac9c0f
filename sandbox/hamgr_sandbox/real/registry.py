"""A read-only image registry for the nodes: `python -m hamgr_sandbox.real.registry ADDRESS PORT DIRECTORY`.

An image is built at its first pull. The last part of its name selects the recipe. The tag is ignored, unless
it names an installed release of MariaDB. If DIRECTORY has a file `mbits`, all downloads together are
limited to that many Mbit/s.
"""

import asyncio
import sys
from pathlib import Path

from aiohttp import web

from hamgr_sandbox.images.mariadb import find_release
from hamgr_sandbox.oci.layer import BuildError
from hamgr_sandbox.oci.recipes import RECIPES, make_mariadb_recipe, make_program_recipe
from hamgr_sandbox.oci.store import MANIFEST_TYPE, ImageStore
from hamgr_sandbox.real.tools import RCLONE, find_program

LIMIT_FILE = "mbits"
_CHUNK_BYTES = 2**19


def create_app(store: ImageStore, limit_file: Path | None = None) -> web.Application:
    """Return the pull routes of the OCI distribution API."""
    digests: dict[str, str] = {}
    link = asyncio.Lock()
    recipes = {**RECIPES, "coredns": make_program_recipe(Path(find_program("coredns")))}

    async def get_manifest(request: web.Request) -> web.StreamResponse:
        name = request.match_info["name"].rpartition("/")[2]
        reference = request.match_info["reference"]
        if reference in digests.values():  # a client asks for the digest that a tag has given it
            name = next(each for each, digest in digests.items() if digest == reference)
        elif name == "mariadb" and (release := find_release(f":{reference}")):
            name = str(release)
            recipes.setdefault(name, make_mariadb_recipe(release))
        elif name == "rclone" and RCLONE.is_file():
            recipes.setdefault(name, make_program_recipe(RCLONE))
        if name not in recipes:
            raise web.HTTPNotFound
        if name not in digests:
            try:
                digests[name] = store.build(recipes[name])["digest"]
            except BuildError as error:
                raise web.HTTPInternalServerError(reason=f"cannot build {name}: {error}") from error
        headers = {"Content-Type": MANIFEST_TYPE, "Docker-Content-Digest": digests[name]}
        return web.FileResponse(store.blob_path(digests[name]), headers=headers)

    async def get_blob(request: web.Request) -> web.StreamResponse:
        path = store.blob_path(request.match_info["digest"])
        if limit_file is None or not limit_file.exists() or request.method != "GET" or not path.exists():
            return web.FileResponse(path)
        bytes_per_s = float(limit_file.read_text()) * 1e6 / 8
        response = web.StreamResponse(headers={"Content-Length": str(path.stat().st_size)})
        await response.prepare(request)
        with path.open("rb") as file:
            while chunk := file.read(_CHUNK_BYTES):
                async with link:
                    await asyncio.sleep(len(chunk) / bytes_per_s)
                await response.write(chunk)
        return response

    app = web.Application()
    app.router.add_get("/v2/{name:.+}/manifests/{reference}", get_manifest)
    app.router.add_get("/v2/{name:.+}/blobs/{digest:sha256:[0-9a-f]+}", get_blob)
    return app


if __name__ == "__main__":
    home = Path(sys.argv[3])
    web.run_app(create_app(ImageStore(home), home / LIMIT_FILE), host=sys.argv[1], port=int(sys.argv[2]))
