from types import SimpleNamespace

from fixtures.leader_world import World, published_by, reporter_of

STORED = """
cluster: test
nodes: [n1, n2, n3]
resources:
  - {id: a, agent: 'service:cron', meta: {target-role: Stopped}}
  - {clone: c, promotable: true, meta: {target-role: Stopped}, of: {id: b, agent: 'systemd:cron'}}
"""


def test_a_file_that_an_earlier_release_accepted_stays_in_force_with_warnings():
    status = published_by(reporter_of(World(STORED), SimpleNamespace(node="n1", token=None)))
    promotable, shared = sorted(
        (f for f in status.findings if f.code == "configuration-invalid"), key=str, reverse=True
    )
    assert "systemd:cron cannot be promoted" in promotable.text
    assert "cron already belongs to resource a" in shared.text
    assert {promotable.severity, shared.severity} == {"warning"}
    assert {"a", "c"} <= {resource.id for resource in status.resources}
