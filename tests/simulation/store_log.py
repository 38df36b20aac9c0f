"""Reads each version of hamgr's store as it is written: who leads, and what the fences have recorded."""

import base64
import json
import time

from hamgr.fencing.fencer.history import FENCES
from hamgr.fencing.fencer.record_json import read_record
from hamgr.kubestore.rows import unpack
from hamgr.kubestore.store import FIELD
from simulation.model.network import find_caller


class StoreLog:
    """leader: the container that has won the last election, at `elected_at`.

    fences: the latest record of each, by its ID. proofs: each with the first record that held it.
    """

    def __init__(self, api):
        self.leader = None
        self.elected_at = 0.0
        self.fences = {}
        self.proofs = {}
        self._texts = {}
        api.listeners["/secrets"].append(self._read_secret)

    def _read_secret(self, event):
        data = (event.new or {}).get("data") or {}
        _, rows = unpack(base64.b64decode(data.get(FIELD, "")))
        for key, row in rows.items():
            if (key != "leader" and not key.startswith(FENCES)) or self._texts.get(key) == row.text:
                continue
            self._texts[key] = row.text
            if key == "leader":
                self.leader = find_caller()  # listeners run in the task of the writer
                self.elected_at = time.time()
            else:
                self._note_fence(read_record(json.loads(row.text)))

    def _note_fence(self, record):
        self.fences[record.id] = record
        for proof in (*record.released, *record.proofs):
            self.proofs.setdefault(proof, record)

    def list_running_fences(self, node):
        return [each for each in self.fences.values() if each.target.node == node and not each.ended_at]
