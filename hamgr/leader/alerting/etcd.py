"""States what will stop etcd unless somebody acts: a certificate that runs out, or a lack of space. Pure."""

from collections.abc import Iterator

from hamgr.api.conditions import TROUBLE, UNKNOWN, WELL, Condition
from hamgr.api.status import StatusDoc

REMIND_S = 3 * 86400.0
CLEAR_AFTER_S = 30.0  # a new leader has made its first checks by then

ALL_CLEARS = {
    "etcd-certificate-expires": "no certificate for etcd is about to expire",
    "etcd-nearly-full": "etcd has enough space again",
    "etcd-not-compacting": "etcd's history was compacted",
}
_HIDE_A_WARNING = ("etcd-certificate-expired", "etcd-member-down", "status-too-large")


def list_etcd_conditions(status: StatusDoc) -> Iterator[Condition]:
    """A warning also vanishes with the hamgrd or the member that it is about, which is no reason for an all-clear."""
    with_daemon = " ".join(node.name for node in status.nodes if node.hamgrd)
    without_daemon = {node.name for node in status.nodes if not node.hamgrd}
    for code, all_clear in ALL_CLEARS.items():
        key = f"etcd/{code}"
        if text := "; ".join(each.text for each in status.found if each.code == code):
            yield Condition(
                key, TROUBLE, "store_at_risk", text, code=code, repeat_s=REMIND_S, is_logged=False, evidence=with_daemon
            )
        elif any(each.code in _HIDE_A_WARNING for each in status.found):
            yield Condition(key, UNKNOWN)
        else:
            yield Condition(
                key,
                WELL,
                "store_ok",
                f"All clear: {all_clear}",
                code=code,
                after_s=CLEAR_AFTER_S,
                is_logged=False,
                disproves=lambda nodes: without_daemon.isdisjoint(nodes.split()),
            )
