"""A read-only image registry for the nodes: `python -m hamgr_sandbox.real.registry ADDRESS PORT DIRECTORY`.

An image is built at its first pull. The last part of its name selects the recipe, and the tag is ignored.
"""

import sys
from pathlib import Path

from aiohttp import web

from hamgr_sandbox.oci.layer import BuildError
from hamgr_sandbox.oci.recipes import RECIPES, make_program_recipe
from hamgr_sandbox.oci.store import MANIFEST_TYPE, ImageStore
from hamgr_sandbox.real.tools import find_program


def create_app(store: ImageStore) -> web.Application:
    """Return the pull routes of the OCI distribution API."""
    digests: dict[str, str] = {}
    recipes = {**RECIPES, "coredns": make_program_recipe(Path(find_program("coredns")))}

    async def get_manifest(request: web.Request) -> web.StreamResponse:
        name = request.match_info["name"].rpartition("/")[2]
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
        return web.FileResponse(store.blob_path(request.match_info["digest"]))

    app = web.Application()
    app.router.add_get("/v2/{name:.+}/manifests/{reference}", get_manifest)
    app.router.add_get("/v2/{name:.+}/blobs/{digest:sha256:[0-9a-f]+}", get_blob)
    return app


if __name__ == "__main__":
    web.run_app(create_app(ImageStore(Path(sys.argv[3]))), host=sys.argv[1], port=int(sys.argv[2]))
