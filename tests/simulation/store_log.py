"""Reads each version of hamgr's store as it is written: who leads, and what the fences have recorded."""

import base64
import json
import time
from dataclasses import replace

from hamgr.fencing.fencer.history import FENCES
from hamgr.fencing.fencer.record_json import read_record
from hamgr.kubestore.rows import unpack
from hamgr.kubestore.store import FIELD
from simulation.model.network import find_caller


def _measure_age_s(at):
    return abs(time.time() - at)


class StoreLog:
    """leader: the container that has won the last election, at `elected_at`.

    fences: the latest record of each, by its ID. proofs: each with the first record that held it.
    Their times are the true ones, whatever the leader's clock showed.
    """

    def __init__(self, api):
        self.leader = None
        self.elected_at = 0.0
        self.fences = {}
        self.proofs = {}
        self._texts = {}
        self._true_times = {}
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

    def _correct(self, at):
        """A time is stored at once, so it comes from the setting of its writer's clock that makes it recent."""
        skews = find_caller().machine.list_skews_s()
        return at and self._true_times.setdefault(at, min((at - each for each in skews), key=_measure_age_s))

    def _note_fence(self, record):
        proofs, released = (
            tuple(replace(proof, at=self._correct(proof.at)) for proof in each)
            for each in (record.proofs, record.released)
        )
        times = {"started_at": self._correct(record.started_at), "ended_at": self._correct(record.ended_at)}
        record = replace(record, proofs=proofs, released=released, **times)
        self.fences[record.id] = record
        for proof in (*record.released, *record.proofs):
            self.proofs.setdefault(proof, record)

    def list_running_fences(self, node):
        return [each for each in self.fences.values() if each.target.node == node and not each.ended_at]
