"""Checks of what few daemons and a store in Kubernetes cost."""

from collections.abc import Iterator

from hamgr.advice import choose_advice
from hamgr.api.status import Finding, some_of
from hamgr.doctor.facts import Facts
from hamgr.resources.light_profile import warn_about_sets


def check_detection(facts: Facts) -> Iterator[Finding]:
    remedy = choose_advice(
        "Run hamgrd there too: see `nodeSelector` and `tolerations` in your values file", "Start hamgrd there too"
    )
    if facts.is_light:
        remedy = (
            "To change that, label the nodes that can run it. In your values file, name the label in `nodeSelector` "
            "and set `replicas` to their number (up to 10). Or use the profile etcd, which runs hamgrd on every node"
        )
    for subject in facts.subjects:
        if subject.node and subject.node not in facts.members and subject.node not in facts.judge.down:
            text = (
                f"{subject.name} runs on {subject.node}, which has no hamgrd, so a crash there is noticed after up to "
                f"14 s instead of 2 (25 s if the kubelet's port is closed). {remedy}"
            )
            yield Finding("slow-detection", text, resource=subject.id)


def check_sets(facts: Facts) -> Iterator[Finding]:
    for server, text in warn_about_sets(facts.file, facts.names).items() if facts.is_light else ():
        yield Finding("set-needs-api-server", text, resource=server)


def check_partition(facts: Facts) -> Iterator[Finding]:
    """With the API server as the third vote, a node can be cut off from the others for long and stay a member."""
    if facts.is_light and (nodes := sorted(set(facts.silent).difference(facts.judge.down))):
        text = (
            f"the leader has lost contact with {some_of(nodes)}, which still reaches the API server and so is not "
            "fenced. Clients on other nodes may not reach its pods. Repair the network between the nodes"
        )
        yield Finding("node-unreachable", text)
