"""What an executor does with its resources while it cannot reach etcd."""

from types import SimpleNamespace

import pytest

from hamgr.clusterfile.load import load_yaml
from hamgr.execd import quorum
from hamgr.execd.ledger import Instance, Ledger
from hamgr.execd.shutdown import ShutdownRequest
from hamgr.nodes.executor_protocol import Call, Reply

FILE = """
cluster: shop
nodes: [n1, n2]
fencing: {levels: [manual]}
resources:
  - {clone: set, promotable: true, meta: {notify: true}, of: {id: disk, agent: "ocf:test:a"}}
  - {group: app, members: [{id: fs, agent: "ocf:test:a"}, {id: db, agent: "ocf:test:a"}]}
  - {id: unmanaged, agent: "ocf:test:a", meta: {is-managed: false}}
constraints:
  - order: {first: set, first-action: promote, then: app, then-action: start}
"""


@pytest.mark.parametrize(
    ("options", "failing", "expected"),
    [
        ("", "", []),
        ("no-quorum-policy: freeze", "", []),
        ("no-quorum-policy: stop, maintenance-mode: true", "", []),
        ("no-quorum-policy: stop", "", ["stop db", "stop fs", "demote disk", "stop disk"]),
        ("no-quorum-policy: demote", "", ["stop db", "stop fs", "demote disk"]),
        ("no-quorum-policy: stop", "stop fs", ["stop db", "stop fs"]),
        ("no-quorum-policy: stop", "demote disk", ["stop db", "stop fs", "demote disk", "stop disk"]),
        ("no-quorum-policy: demote", "demote disk", ["stop db", "stop fs", "demote disk", "stop disk"]),
    ],
)
def test_only_an_explicit_policy_or_a_shutdown_acts_and_it_keeps_the_order(
    tmp_path, monkeypatch, options, failing, expected
):
    cib = load_yaml(f"{FILE}options: {{{options}}}", "test").to_live_cib()
    done, written, now, ledger = [], [], 0, Ledger(tmp_path, "boot")
    monkeypatch.setattr(quorum, "time", SimpleNamespace(monotonic=lambda: now, time=lambda: now))
    for name in ("fs", "disk", "db", "unmanaged"):
        ledger.save(Instance(Call(1, "boot", "ocf:test:a", name, "start", 1), True))

    def perform(call, _launcher):
        done.append(f"{call.task} {call.instance}")
        return Reply(int(done[-1] == failing))

    cluster = SimpleNamespace(node="n1", read_applied_file=lambda: cib, read_cib=lambda: cib, write=written.append)
    shutdown = ShutdownRequest(tmp_path, "boot")
    policy = quorum.QuorumPolicy(cluster, ledger, tmp_path, perform, 10, shutdown)
    policy.advance()
    assert done == []
    now = 10
    policy.advance()
    assert done == expected
    policy.note_contact()
    policy.advance()
    assert {update.owner for update in written} == {line.split()[1] for line in expected}

    done.clear()
    failing = ""
    shutdown.make()
    policy.advance()
    assert done == []  # while etcd answers, the leader empties the node
    now = 20
    policy.advance()
    assert done == ([] if "maintenance" in options else ["stop db", "stop fs", "demote disk", "stop disk"])
