"""`hamgr fence POD` stops a server before anything is decided. Its incident has the outage that a client sees.

The events are those of a real pair, whose client paused for 1.5 s at the fence and for 2.6 s at the crash.
"""

from hamgr.api.events import Event
from hamgr.api.incident import text_of
from hamgr.api.incidents import incidents

NOON = 1_797_595_200.0
SET = {"whole": "mariadb-set", "copies": True}


def make_event(at_s, code, node="", resource="", level="info", **data):
    return Event(text_of(NOON + at_s), code, code, level, node, resource, data)


def decide(at_s, action, resource, source, dest, **data):
    return make_event(at_s, "decision", "", resource, action=action, source=source, dest=dest, **data)


def operate(at_s, task, resource, node, took_ms=100):
    return make_event(at_s, "operation", node, resource, task=task, took_ms=took_ms, rc=0)


FENCE = [
    make_event(0, "order", kind="fence"),
    make_event(1.3, "fence", "n2", level="warning", target="default/mariadb-0-n2", took_s=1.3, outcome="succeeded"),
    make_event(1.4, "transition"),
    decide(1.4, "demote", "disk:0", "n2", "n2", role="Promoted", next_role="Unpromoted", **SET),
    decide(1.4, "promote", "mariadb:1", "n3", "n3", role="Unpromoted", next_role="Promoted", **SET),
    decide(1.4, "move", "writes", "n2", "n3", whole="writes"),
    operate(1.42, "stop", "writes", "n2", took_ms=20),
    operate(1.5, "promote", "mariadb:1", "n3"),
    operate(1.6, "start", "writes", "n3"),
    make_event(1.7, "transition_ended"),
    make_event(1.7, "transition"),
    decide(1.7, "move", "disk:0", "n2", "n1", role="Unpromoted", **SET),
    decide(1.7, "start", "mariadb:0", "", "n1", **SET),
    operate(2.2, "stop", "disk:0", "n2"),
    operate(2.6, "start", "disk:0", "n1"),
    operate(8.9, "start", "mariadb:0", "n1"),
    make_event(9, "transition_ended"),
]
CRASH = [
    make_event(11.8, "node", "n3", level="warning", heard_at=NOON + 9.6, served_at=NOON + 9.6),
    make_event(11.8, "transition"),
    decide(11.8, "promote", "mariadb:0", "n1", "n1", role="Unpromoted", next_role="Promoted", **SET),
    decide(11.8, "stop", "mariadb:1", "n3", "", role="Promoted", **SET),
    decide(11.8, "move", "writes", "n3", "n1", whole="writes"),
    operate(12.4, "promote", "mariadb:0", "n1"),
    operate(12.5, "start", "writes", "n1"),
    make_event(12.6, "transition_ended"),
]


def list_outages(events):
    return [[(each.resource, each.took_s) for each in one.outages] for one in incidents(enumerate(events), [])]


def test_the_outage_lasts_from_the_start_of_the_fence_to_the_promotion():
    assert list_outages(FENCE) == [[("mariadb-set", 1.5), ("writes", 1.6)]]


def test_a_crash_soon_after_a_fence_is_another_incident():
    assert list_outages(FENCE + CRASH)[1:] == [[("mariadb-set", 2.8), ("writes", 2.9)]]


def test_a_crash_while_the_fenced_server_starts_is_another_outage():
    assert list_outages(FENCE[:-2] + CRASH) == [
        [("mariadb-set", 1.5), ("mariadb-set", 2.8), ("writes", 1.6), ("writes", 2.9)]
    ]


def test_a_later_move_from_the_node_is_not_blamed_on_the_fence():
    move = [decide(8, "move", "ip", "n2", "n1", whole="ip"), operate(8.1, "stop", "ip", "n2")]
    (outages,) = list_outages([*FENCE[:-2], *move, operate(8.5, "start", "ip", "n1"), *FENCE[-2:]])
    assert outages[-1] == ("ip", 0.5)


def test_a_fenced_server_that_starts_on_the_same_node_has_an_outage():
    events = [
        make_event(0, "order", kind="fence"),
        make_event(1, "fence", "n1", level="warning", target="default/db-n1", took_s=1, resources=["db"]),
        make_event(1, "transition"),
        decide(1, "start", "db", "", "n1", whole="database"),
        operate(4, "start", "db", "n1"),
        make_event(4, "transition_ended"),
    ]
    assert list_outages(events) == [[("database", 4.0)]]
