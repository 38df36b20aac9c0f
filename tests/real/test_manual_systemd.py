"""docs/modes/systemd.md works as written, on three nodes that each boot a systemd. The tests follow the page in order.

The nodes reach no package registry: Debian's packages are this machine's, and /opt/hamgr is the checkout.
"""

import json
import re
from itertools import pairwise

import pytest
from fixtures.manual import ROOT, SHOULD_WRITE, find_block, list_commands
from fixtures.systemd_container import require_container
from fixtures.systemd_manual import PAGE, await_replica, create_table, executed, follow, install_hamgr
from fixtures.systemd_nodes import NODES, SystemdNodes
from hamgr_sandbox.examples import PROTECTED, read_example

pytestmark = [pytest.mark.long(reason="boots three nodes with systemd"), pytest.mark.timeout(900)]

README = ROOT / "README.md"
README_SESSION = re.compile(r"(?s)(?<=```console\n)\$ hamgr status\n.*?(?=```)")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    require_container()
    made = SystemdNodes(tmp_path_factory.mktemp("systemd"))
    try:
        made.boot()
        made.application = PROTECTED
        made.kubectl("apply", "--filename=-", stdin=read_example("mariadb-deployment.yaml"))
        install_hamgr(made)
        made.kubectl("rollout", "status", "deployment/mariadb")
        made.run("n1", "until hamgr status -s | grep 'no workload is protected'; do sleep 2; done")
        assert "deployment/mariadb is protected" in follow(made, "hamgr protect")
        create_table(made)
        assert "deployment/mariadb is a pair" in follow(made, "hamgr replicate")
        made.run("n1", "hamgr set deployment/mariadb param.failover=replica --yes --wait")
        yield made
    finally:
        made.down()


def name_members_by_host_names(cluster):
    """Only DNS then tells on which node each member of etcd runs."""
    for node in NODES:
        for name, address in cluster.addresses.items():
            cluster.run(node, f"echo {address} etcd-{name} >> /etc/hosts")
            cluster.run(node, f"sed -i s/{address}/etcd-{name}/ /etc/hamgr/hamgrd.yaml")
        cluster.run(node, "systemctl restart hamgrd")
    cluster.run("n1", "until hamgr status -s; do sleep 2; done")


def test_the_pair_is_well_and_no_advice_needs_the_chart(cluster):
    assert "CLUSTER OK" in cluster.run("n2", "hamgr status -s")
    shown = cluster.run("n2", "hamgr doctor; hamgr status --full; hamgr alert test", check=False)
    assert "Can fail over: yes" in shown
    assert "no alert is configured" in shown
    assert not re.search("(?i)chart|helm", shown)


def test_a_fence_of_the_primarys_pod_promotes_the_replica_without_a_lost_row(cluster):
    first, pod = cluster.serving_node(), cluster.pods("hamgr.io/role=active")[0]["metadata"]["name"]
    cluster.run("n1", "while hamgr status | grep 'being parked'; do sleep 2; done")
    status = cluster.run("n1", "hamgr status")
    with cluster.writing() as writer:
        fenced = follow(cluster, "hamgr fence")
        cluster.until(lambda: cluster.serving_node() not in (first, None))
        await_replica(cluster)
    assert not cluster.lost_rows(writer)
    (incident,) = json.loads(cluster.run("n1", "hamgr incident --since 1h -o json"))
    reported_s = {outage["resource"]: outage["took_s"] for outage in incident["outages"]}
    paused_s = max(after.at - before.at for before, after in pairwise(writer.acknowledged()))
    assert reported_s["default/deployment/mariadb"] == pytest.approx(paused_s, abs=0.7)
    if SHOULD_WRITE:
        excerpt = status[status.index("Node List:") :].partition("\nNotices:")[0].replace("\t", " ")
        session = f"$ hamgr status\n...\n{excerpt}\n$ hamgr fence --yes pod/{pod}\n{fenced}"
        README.write_text(README_SESSION.sub(lambda _: session, README.read_text()))


def test_the_pair_survives_a_crash_of_the_primarys_node_which_then_rejoins(cluster):
    name_members_by_host_names(cluster)
    crashed = cluster.serving_node()
    other = next(node for node in NODES if node != crashed)
    with cluster.writing() as writer:
        cluster.sandbox.crash(crashed)
        cluster.until(lambda: cluster.serving_node() not in (crashed, None))
    assert not cluster.lost_rows(writer)
    incident = follow(cluster, "hamgr incident", [other])
    assert f"node {crashed}" in incident
    assert "chart" not in incident
    await_replica(cluster, other)
    assert "Can fail over: no (etcd-dies-with-node)" in cluster.run(other, "hamgr doctor", check=False)
    cluster.sandbox.start(crashed)
    cluster.await_unit(crashed, "hamgrd")
    cluster.run(other, "until hamgr status -s; do sleep 4; done")


def test_one_nodes_certificate_is_reported_and_renewed_without_a_second_setup(cluster):
    leader = re.search(r'"leader": "(\w+)"', cluster.run("n1", "hamgr status -o json | grep '\"leader\"'"))[1]
    follower = next(node for node in NODES if node != leader)
    request = "openssl req -new -key pki/client.key -subj /CN=hamgr"
    issue = f"{request} | openssl x509 -req -CA pki/ca.crt -CAkey ca.key -out /etc/etcd-pki/client.crt -days"
    cluster.run(follower, f"{issue} -1")
    assert "client.crt expired on" in cluster.run(follower, "hamgr status", check=False)
    cluster.run(leader, f"until hamgr status | grep 'client.crt on {follower}, expired'; do sleep 2; done")
    assert "etcd_certificate_expired" in cluster.run(follower, "journalctl -u hamgrd -p err -o cat")
    cluster.run(follower, f"{issue} 365; until hamgr status -s; do sleep 2; done")


def test_both_certificates_are_renewed_without_a_restart(cluster):
    show_served = f"openssl s_client -connect {cluster.addresses['n1']}:2379 </dev/null 2>/dev/null | openssl x509"
    follow(cluster, "subjectAltName")
    for node in NODES:
        cluster.run(node, re.search(r"`(cp pki/.*?)`", PAGE.read_text())[1])
    assert cluster.run("n1", show_served, check=False) == cluster.run("n1", "cat pki/etcd.crt")
    assert "ok    etcd" in cluster.run("n1", "hamgr doctor", check=False)


def test_setup_names_the_option_for_a_host_name_that_is_no_node(cluster):
    setup = re.search(r"(?s)hamgr setup.*?client.key", find_block(PAGE, "hamgr setup"))[0]
    setup = re.sub(r"10\.0\.0\.(\d)", lambda found: cluster.addresses[f"n{found[1]}"], setup)
    script = f"mount -t tmpfs none /etc/hamgr; hostname db7; {setup}"
    shown = cluster.run("n1", f"unshare --uts --mount bash -ec '{script}'")
    assert "no Node named db7" in shown
    assert "--node" in shown


def test_the_uninstall_leaves_a_single_server_with_every_row(cluster):
    await_replica(cluster)
    with cluster.writing() as writer:
        follow(cluster, "hamgr unreplicate")
    follow(cluster, "systemctl disable", NODES)
    follow(cluster, "hamgr untaint")
    assert [pod["metadata"]["ownerReferences"][0]["kind"] for pod in cluster.pods("app=mariadb")] == ["ReplicaSet"]
    assert not cluster.lost_rows(writer)
    assert "hamgr.io" not in cluster.kubectl("get", "pvc", "--output=jsonpath={..finalizers}")


def test_every_command_of_the_page_has_run(cluster):
    assert executed == set(list_commands(PAGE))
