"""Records a release's interface, etcd contents and JSON fields. As root:

    PYTHONPATH=tests python tests/releases/record.py COMMIT

The release runs its MariaDB example in its own sandbox, through a host crash, a standby and a ban.
"""

import json
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from fixtures.releases import install_release, list_json_fields
from fixtures.waiting import wait_until
from hamgr_sandbox.examples import read_example

from hamgr.cli.connection import open_store, resolve

HERE = Path(__file__).resolve().parent
QUERIES = (
    *("status", "events", "fence history", "incident --last", "overrides", "constraints", "options", "version"),
    *("list", "list nodes", "locate mariadb", "why mariadb", "show mariadb", "config history", "config show"),
    *("failcount", "simulate --live"),
)


class Release:
    def __init__(self, commit, directory):
        self.directory = directory
        site = install_release(commit, directory)
        self.env = os.environ | {"PYTHONPATH": str(site), "HAMGR_SANDBOX_DIR": str(directory / "sandbox")}

    def run(self, *command, check=True):
        options = {"env": self.env, "cwd": self.directory, "stdout": subprocess.PIPE, "text": True, "timeout": 400}
        return subprocess.run(command, check=check, **options).stdout

    def hamgr(self, line, check=True):
        return self.run(sys.executable, "-m", "hamgr.cli.main", *line.split(), check=check)

    def find_host(self):
        status = json.loads(self.hamgr("status --output json", check=False) or "{}")
        groups = [top for top in status.get("resources", ()) if top["id"] == "database"]
        return "".join(groups[0]["children"][-1]["nodes"]) if groups and not status["transition"] else ""

    def play(self):
        self.hamgr("sandbox up")
        variables = self.run("sh", "-c", self.hamgr("sandbox env") + "\nenv -0")
        self.env = dict(entry.split("=", 1) for entry in variables.split("\0") if entry)
        (self.directory / "mariadb.yaml").write_text(read_example("mariadb.yaml"))
        self.run("kubectl", "apply", "-f", "mariadb.yaml")
        self.hamgr("apply -f source/config/examples/mariadb-cluster.yaml")
        wait_until(self.find_host, 300)
        crashed = self.find_host()
        self.hamgr(f"sandbox crash {crashed}")
        wait_until(lambda: self.find_host() not in ("", crashed), 300)
        self.hamgr(f"standby {crashed}")
        self.hamgr(f"ban database {crashed}")
        wait_until(self.find_host, 60)

    def save(self, folder):
        folder.mkdir(exist_ok=True)
        (folder / "interface.txt").write_text(self.run(sys.executable, HERE / "interface.py"))
        answers = {query: self.hamgr(f"{query} --output json", check=False) for query in QUERIES}
        answers["events"] = f"[{','.join(answers['events'].splitlines())}]"
        fields = {query: sorted(set(list_json_fields(json.loads(text)))) for query, text in answers.items() if text}
        store = open_store(resolve(None, self.env))
        values = dict(store.read().values)
        store.close()
        for name, mapping in (("json-fields.json", fields), ("etcd.json", values)):
            lines = ",\n".join(f"{json.dumps(key)}: {json.dumps(value)}" for key, value in mapping.items())
            lines = lines.replace(f"{self.directory}/", "").replace(f"@{socket.gethostname()}", "@host")
            (folder / name).write_text(f"{{\n{lines}\n}}\n")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        release = Release(sys.argv[1], Path(scratch))
        try:
            release.play()
            release.save(HERE / sys.argv[1])
        finally:
            release.hamgr("sandbox down")
