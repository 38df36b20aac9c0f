"""The Lease of an attacher on a lost node is released only when a live old holder could do no harm."""

import pytest
from fixtures.checked_world import CheckedWorld
from fixtures.protected_world import make_volume

from hamgr.kube.objects import LEASE, NODE, VOLUME_ATTACHMENT
from hamgr.protect.upkeep.attacher_lease import AttacherLease

PATH = LEASE.path("attacher", "kube-system")
DELETING = {"deletionTimestamp": "2027-01-01T00:00:00Z"}


class Cluster(CheckedWorld):
    """The attacher csi-1 holds the Lease on n1, which is lost, and whose disk waits for its detach."""

    def __init__(self, *arguments, granted=("attacher",), holder="csi-1", **spec):
        super().__init__()
        container = {"name": "csi-attacher", "image": "csi", "args": list(arguments)}
        for number in (1, 2):
            self.add_pod(f"csi-{number}", f"n{number}", {"containers": [container], **spec}, namespace="kube-system")
            addresses = [{"type": "Hostname", "address": f"host{number}.example.com"}]
            self.cache.change(NODE, f"n{number}", status={"addresses": addresses})
        self.cache.change(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n1"), metadata=DELETING)
        rules = [{"verbs": ["get", "update"], "resources": ["leases"], "resourceNames": list(granted)}]
        self.kube.answers["selfsubjectrulesreviews"] = {"status": {"resourceRules": rules}}
        self.renew(holder)
        self.chore = AttacherLease(self.kube, self.cache, lambda: self.time)
        self.chore.note_lost(["n1"])
        self.chore.run_once()

    def renew(self, holder):
        metadata = {"name": "attacher", "resourceVersion": str(self.time)}
        self.kube.objects[PATH] = {"metadata": metadata, "spec": {"holderIdentity": holder}}

    def list_releases(self, after_s):
        self.time += after_s
        self.chore.run_once()
        return [body for method, _, body, _ in self.kube.requests if method == "PUT"]


def test_the_lease_is_released_after_one_missed_renewal_and_only_from_that_state():
    cluster = Cluster()
    assert cluster.list_releases(5.9) == []
    (release,) = cluster.list_releases(0.1)
    assert (release["spec"], release["metadata"]["resourceVersion"]) == ({"holderIdentity": ""}, "100.0")


@pytest.mark.parametrize(
    ("holder", "is_released"),
    [("n1", True), ("host1-example-com", True), ("VM-0-5-tencentos", True), ("Host2", False), ("", False)],
)
def test_an_attacher_on_the_hosts_network_holds_the_lease_under_the_host_name(holder, is_released):
    assert bool(Cluster(holder=holder, hostNetwork=True).list_releases(6)) == is_released


@pytest.mark.parametrize(("holder", "is_released"), [("host1", True), ("VM-0-5-tencentos", False)])
def test_after_a_renewal_since_the_loss_only_a_host_name_of_the_lost_node_loses_the_lease(holder, is_released):
    cluster = Cluster(holder=holder, hostNetwork=True)
    cluster.time += 3
    cluster.renew(holder)
    assert (cluster.list_releases(0), bool(cluster.list_releases(60))) == ([], is_released)


def test_an_unknown_holder_is_not_taken_for_an_attacher_on_the_pod_network():
    assert Cluster(holder="elsewhere").list_releases(60) == []


def test_a_longer_retry_period_is_waited_for():
    cluster = Cluster("--leader-election-retry-period=26s")
    assert (cluster.list_releases(26), len(cluster.list_releases(1))) == ([], 1)


@pytest.mark.parametrize("holder", ["csi-1", "csi-2"])
def test_a_holder_that_renews_or_runs_elsewhere_keeps_the_lease(holder):
    cluster = Cluster()
    for _ in range(4):
        cluster.renew(holder)
        assert cluster.list_releases(5) == []
    assert bool(cluster.list_releases(60)) == (holder == "csi-1")


@pytest.mark.parametrize(
    ("node", "metadata", "attached"),
    [("n2", {}, False), ("n1", DELETING, False), ("n2", DELETING, True)],
    ids=["an attach", "an attach that the fence has called off", "a detach from a live node"],
)
def test_the_lease_is_waited_out_while_the_old_holder_may_finish_an_operation_late(node, metadata, attached):
    cluster = Cluster()
    spec = {"attacher": "driver", "nodeName": node, "source": {"persistentVolumeName": "other"}}
    other = {"metadata": {"name": "other", **metadata}, "spec": spec, "status": {"attached": attached}}
    cluster.cache.put(VOLUME_ATTACHMENT, other)
    assert cluster.list_releases(60) == []


def test_without_the_right_the_status_only_names_the_wait():
    cluster = Cluster(granted=())
    assert cluster.list_releases(60) == []
    assert ["`attacherLease` in your values file" in each.text for each in cluster.chore.findings] == [True]
    cluster.cache.remove(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n1"))
    cluster.chore.run_once()
    assert cluster.chore.findings == ()


def lose_holder_before_its_detach(**options):
    cluster = Cluster(**options)
    cluster.attach("n1")
    cluster.chore.note_lost([])
    cluster.chore.note_lost(["n1"])
    cluster.chore.run_once()
    return cluster


def test_a_holder_that_goes_on_renewing_delays_the_replacement_only_once():
    cluster = lose_holder_before_its_detach()
    cluster.time += 5.9
    cluster.renew("csi-1")
    cluster.list_releases(3)
    assert cluster.chore.is_release_ahead("n1")
    cluster.list_releases(0.2)
    assert not cluster.chore.is_release_ahead("n1")


@pytest.mark.parametrize("waited_s", [0, 3, 8])
def test_a_new_leader_releases_the_lease_before_it_replaces_the_attacher(waited_s):
    """waited_s: from its election until the fence, which asks for the detach a moment later."""
    cluster = Cluster()
    cluster.attach("n1")
    cluster.chore = chore = AttacherLease(cluster.kube, cluster.cache, lambda: cluster.time)
    elected = cluster.time
    for _ in range(waited_s):
        chore.run_once()
        cluster.time += 1
    chore.note_lost(["n1"])
    assert chore.is_release_ahead("n1")
    assert (cluster.list_releases(0), chore.is_release_ahead("n1")) == ([], True)
    cluster.cache.change(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n1"), metadata=DELETING)
    while chore.is_release_ahead("n1"):
        releases = cluster.list_releases(0.25)
    assert (len(releases), cluster.time - elected) == (1, max(6, waited_s + 0.25))


def test_the_replacement_does_not_wait_for_a_lease_that_is_held_elsewhere_or_cannot_be_read():
    assert not lose_holder_before_its_detach(holder="csi-2").chore.is_release_ahead("n1")
    cluster = Cluster()
    unread = AttacherLease(cluster.kube, cluster.cache, lambda: cluster.time)
    unread.note_lost(["n1"])
    cluster.time += 3
    assert not unread.is_release_ahead("n1")


def test_the_replacement_does_not_wait_if_no_lost_node_has_a_disk():
    cluster = lose_holder_before_its_detach()
    assert cluster.chore.is_release_ahead("n1")
    cluster.cache.remove(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n1"))
    assert not cluster.chore.is_release_ahead("n1")


def test_the_next_holder_of_the_lease_is_reported_once():
    cluster = Cluster()
    cluster.list_releases(6)
    for holder in ("", "csi-2", "csi-2"):
        cluster.renew(holder)
        cluster.list_releases(1)
    assert [code for code, _ in cluster.chore.news] == ["attacher_lease_released", "attacher_took_over"]


def test_without_the_right_the_loss_of_an_attacher_is_reported_once():
    cluster = Cluster(granted=())
    cluster.list_releases(6)
    cluster.list_releases(1)
    assert [code for code, _ in cluster.chore.news] == ["attacher_lost"]


def test_without_the_right_the_replacement_waits_for_nothing():
    assert not lose_holder_before_its_detach(granted=()).chore.is_release_ahead("n1")


def test_the_lease_is_read_often_even_before_the_fence_has_asked_for_the_detach():
    cluster = lose_holder_before_its_detach()
    assert (cluster.list_releases(6), cluster.chore.pause_s) == ([], 0.25)
