"""Records the store and the JSON fields of a release's light profile. As root, after `make setup-real`:

PYTHONPATH=tests python tests/releases/record_light.py COMMIT
"""

import base64
import json
import socket
import sys
import tempfile
import zlib
from pathlib import Path

from fixtures.released_cluster import ReleasedCluster, read_json_fields

from hamgr.kube.objects import SECRET


def save(cluster, commit):
    """The Secret's value is kept uncompressed, so that it can be read."""
    folder = Path(__file__).with_name(commit)
    folder.mkdir(exist_ok=True)
    fields = read_json_fields(cluster.run_old_plugin)
    lines = ",\n".join(f"{json.dumps(query)}: {json.dumps(names)}" for query, names in fields.items())
    (folder / "light-json-fields.json").write_text(f"{{\n{lines}\n}}\n")
    secret = cluster.request("get", SECRET.path("hamgr-store-sandbox", "hamgr-system"))
    text = zlib.decompress(base64.b64decode(secret["data"]["keys"])).decode()
    (folder / "light.json").write_text(text.replace(f"@{socket.gethostname()}", "@host") + "\n")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch, ReleasedCluster(sys.argv[1], Path(scratch)).serving() as serving:
        save(serving, sys.argv[1])
