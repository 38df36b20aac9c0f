"""Records what a release stores for a replicated set, in the forms that later releases decide by:

    PYTHONPATH=tests python tests/releases/record_sets.py COMMIT

The release's own `Group.update` writes each record.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from fixtures.releases import unpack_release

HERE = Path(__file__).resolve().parent

_PRELUDE = """
import json, sys
from dataclasses import replace
from types import SimpleNamespace
from hamgr.resources.executor import sets
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.record import from_json

assert sets.__file__.startswith(sys.argv[1]), sets.__file__

def update(stored, change):
    store = SimpleNamespace(update=lambda changed: stored.update(changed(stored)) or stored)
    Group.update(SimpleNamespace(shared=store, admit=lambda *_: None), change)
    return stored
"""
_RECORD = """
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING

guessed = update({}, lambda now: now.presumed(1, {0, 1}))
promoted = update({}, lambda now: now.promoted(0, "db:0 has just been promoted", disk="disk-0").following(1))
records = {
    "guessed": guessed,
    "guess-confirmed": update(dict(guessed), lambda now: now.promoted(1, "", disk="disk-1")),
    "alone": promoted,
    "in-sync": update(dict(promoted), lambda now: replace(now, alone="")),
}
print(json.dumps({"records": records, "reads-after-demotion": WAITS_FOR_ROUTING}))
"""


def run_in_release(source, script, value=None):
    """Run a script with an unpacked release's packages. It gets `value` on stdin, and prints JSON."""
    environment = os.environ | {"PYTHONPATH": f"{source}:{source}/agents"}
    command = [sys.executable, "-P", "-c", _PRELUDE + script, str(source)]
    return json.loads(subprocess.check_output(command, env=environment, input=json.dumps(value), text=True))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        recorded = run_in_release(unpack_release(sys.argv[1], Path(directory)), _RECORD)
    (HERE / sys.argv[1]).mkdir(exist_ok=True)
    (HERE / sys.argv[1] / "sets.json").write_text(json.dumps(recorded, indent=1) + "\n")
