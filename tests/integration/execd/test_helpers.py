"""The helper commands in the forms that agents use. Writes pass through the leader's `record_update`."""

import re
import shlex
import subprocess
import threading
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from fixtures.supply import supply
from structlog.testing import capture_logs

from hamgr.cib import history
from hamgr.cib.model import Agent, NodeState
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.overrides import Overrides
from hamgr.clusterfile.load import load_yaml
from hamgr.execd.helpers.cluster import ClusterAccess
from hamgr.execd.helpers.command import Invocation
from hamgr.execd.helpers.server import run_command, serve_helpers
from hamgr.resources.execution.local.updates import record_update
from hamgr.store.errors import StoreUnavailable

FILE = """
cluster: shop
nodes: [n1, {name: n2, attributes: {rack: b}}, n3]
fencing: {levels: [manual]}
resources:
  - {clone: set, promotable: true, meta: {notify: true}, of: {id: db, agent: "ocf:test:db"}}
  - {id: vm, agent: "ocf:test:vm", params: {config: /vm.xml}}
"""
CIB = load_yaml(FILE, "test").to_live_cib()


class Cluster(ClusterAccess):
    """Stands in for etcd and the leader's state. The caller is db on n1; it is promoted on n2, and n3 is down."""

    def __init__(self):
        super().__init__(None, "n1", "boot")
        self.overrides, self.has_quorum, self.transitions = Overrides(), True, Mock()
        self.states = {node: history.member_up(NodeState(node)) for node in ("n1", "n2")}
        agent = Agent(standard="ocf", provider="test", type="db")
        for node, task in (("n1", "start"), ("n2", "promote")):
            self.states[node] = history.record_result(self.states[node], history.Result("db", agent, task, node))

    def _fetch_cib(self):
        if not self.has_quorum:
            raise StoreUnavailable("etcd has no quorum")
        return replace(self.overrides.apply(CIB), node_states=tuple(self.states.values()))

    def read_applied_file(self):
        return CIB

    def read_pins(self):
        return []

    def write(self, update):
        executors = SimpleNamespace(get_boot_id=lambda _: "boot")
        parts = SimpleNamespace(cluster_state=self, executors=executors, transitions=self.transitions, now=float)
        supply(record_update, parts, cluster=None, agents=None, update=replace(update, sender="n1", boot_id="boot"))

    def membership(self, node):
        return MembershipState.MEMBER if node in self.states else None

    def state(self, node):
        return self.states.get(node, NodeState(node))

    def set_overrides(self, overrides):
        self.overrides = overrides

    def update(self, node, change):
        self.states[node] = change(self.states[node])

    def list_values(self):
        transient = {f"status/{s.name}/{name}": v for s in self.states.values() for name, v in s.attributes.items()}
        return transient | self.overrides.entries()

    def call(self, line):
        """Return the output, or the exit code of a failure."""
        name, *words = shlex.split(line)
        code, output, error = run_command(name, Invocation(self, "db", words))
        assert error or not code
        return code or output.removesuffix("\n")


@pytest.fixture
def cluster():
    return Cluster()


@pytest.mark.parametrize(
    ("command", "update", "query", "place"),
    [
        ("crm_attribute --promotion", "-v", "-G -q", "status/n1/master-db"),  # Stateful
        ("crm_attribute -p", "-v", "-G -q", "status/n1/master-db"),  # mysql, pgsql
        ("crm_attribute -p -N n2", "-v", "-G -q", "status/n2/master-db"),  # mariadb
        ("crm_attribute -N n1 -l reboot --name a", "-v", "--query -q", "status/n1/a"),  # mysql
        ("crm_attribute --type crm_config --name a -s mysql_replication", "-q -v", "--query -q", "option/a"),
        ("crm_attribute -l reboot -N n2 -n a", "-v", "-G -q", "status/n2/a"),  # pgsql
        ("crm_attribute -l forever -N n3 -n a", "-v", "-G -q", "node/n3/a"),
        ("crm_attribute --node n2 -l forever --name a", "-v", "--query -q", "node/n2/a"),  # redis
        ("crm_master -N n1 -l reboot", "-v", "-G --quiet", "status/n1/master-db"),
        ("crm_master --lifetime forever --quiet", "--update", "--get-value", "node/n1/master-db"),  # pgsqlms
        ("crm_master --lifetime forever --node n2 --quiet", "--update", "--get-value", "node/n2/master-db"),
        ("crm_master -l reboot", "-Q -v", "-q -G", "status/n1/master-db"),  # drbd
        ("crm_attribute -t nodes --node n1 -z -n cpu", "-v", "--quiet", "node/n1/utilization.cpu"),  # NodeUtilization
        ("crm_attribute -p other", "-v", "-G -q", "status/n1/master-other"),
    ],
)
def test_scores_attributes_and_properties(cluster, command, update, query, place):
    assert cluster.call(f"{command} {update} -1000") == ""
    assert cluster.list_values() == {place: "-1000"}
    assert cluster.call(f"{command} {query}") == "-1000"
    assert cluster.call(f"{command} -D") == cluster.call(f"{command} -D") == ""
    assert cluster.call(f"{command} {query}") == 105


@pytest.mark.parametrize(
    ("update", "query", "delete", "is_public"),
    [
        ("-n a -d 5s -B", "-n a -Q", "-D -n a -d 0", True),  # ping
        ("-n a -v", "-n a -Q", "-n a -D", True),  # pgsql
        ("-p -n a -U", "-p -N n1 -n a -Q", "-n a -N n1 -D", False),  # mariadb
        (*(f"--private --lifetime reboot --name a --{w}" for w in ("update", "query --node n1", "delete")), False),
    ],
)
def test_attrd_updater(cluster, update, query, delete, is_public):
    assert cluster.call(f"attrd_updater {query}") == 78
    assert cluster.call(f"attrd_updater {update} 'normal (master)'") == ""
    assert cluster.call(f"attrd_updater {query}") == 'name="a" host="n1" value="normal (master)"'
    assert ("status/n1/a" in cluster.list_values()) == cluster.transitions.reschedule.called == is_public
    assert cluster.call("attrd_updater -p -n a -Q -N n2") == 'name="a" host="n2" value=""'
    assert cluster.call(f"attrd_updater {delete}") == ""
    assert cluster.call(f"attrd_updater {query}") == 'name="a" host="n1" value=""'


@pytest.mark.parametrize(("changes", "value"), [(["-v 0", "-v 0"], "0"), (["-v 0", "-v 1"], "1"), (["-D"], None)])
def test_a_dampened_change_is_written_only_if_it_lasts(cluster, monkeypatch, changes, value):
    monkeypatch.setattr(threading, "Timer", timer := Mock())
    for change in ("-B 1", *changes):
        assert cluster.call(f"attrd_updater -n pingd {change} -d 5s") == ""
    assert cluster.list_values() == {"status/n1/pingd": "1"}
    timer.assert_called_once()
    delay_s, expire, arguments = timer.call_args.args
    expire(*arguments)
    assert (delay_s, cluster.list_values().get("status/n1/pingd")) == (5, value)


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("pacemakerd -$", "Pacemaker 2.1.5\nEmulated by hamgr-execd"),
        ("crm_node -n", "n1"),
        ("crm_node --partition", "n1 n2"),
        ("crm_node -l", "1 n1 member\n2 n2 member\n3 n3 lost"),
        ("crm_node -i", "1"),
        ("crm_node -l -p", "n1 n2"),
        ("crm_attribute -N N2 -n rack -q", "b"),
        ("crm_node -q", "1"),
        ("crm_attribute -N n2 -n rack -G", "scope=nodes  name=rack value=b"),
        ("crm_attribute -N n1 -n rack -G -q -d none", "none"),
        ("crm_attribute -N n9 -n rack -v a", 105),
        ("crm_resource --resource db --meta --get-parameter notify", "true"),
        ("crm_resource -r vm -g config", "/vm.xml"),
        (
            "crm_resource --resource db --locate",
            "resource db is running on: n1\nresource db is running on: n2 Promoted",
        ),
        ("crm_resource --resource vm --locate", ""),
        ("crm_resource --resource other --locate", 105),
        ("crm_resource -B -r db -N n9", 105),
    ],
)
def test_answers(cluster, line, answer):
    assert cluster.call(line) == answer


def test_virtual_domain_sets_its_utilization(cluster):
    assert cluster.call("crm_resource -r vm -z -p cpu -v 2") == ""
    assert cluster.call("crm_resource -Q -r vm -z -g cpu") == "2"
    assert cluster.call("crm_resource --resource=vm --utilization --delete-parameter=cpu") == ""
    assert cluster.call("crm_resource -Q -r vm -z -g cpu") == ""


def test_rabbitmq_finds_its_peers(cluster):
    query = """cibadmin -Q --xpath "//node_state[@crmd='online']//nvpair[@name='rmq']" """
    assert cluster.call(query) == 105
    cluster.call("crm_attribute -N n2 -l reboot --name rmq -v rabbit@n2")
    assert cluster.call(query) == '<nvpair id="status-2-rmq" name="rmq" value="rabbit@n2"/>'


def test_pgsql_bans_itself(cluster):
    assert cluster.call("crm_resource -B -r db -N n1 -Q") == ""
    assert list(cluster.list_values()) == ["cli-ban-db-on-n1"]


def test_pgsql_and_redis_can_grep_the_status(cluster, tmp_path_factory):
    home = tmp_path_factory.mktemp("h")  # short, for the socket's path
    script = "set -e; cib=$(./cibadmin -Q); CIB_file=<(echo $cib) ./crm_mon -1 --output-as=xml; ./crm_mon -1"
    with serve_helpers(cluster, home / "s", home):
        done = subprocess.run(["bash", "-c", script], cwd=home, capture_output=True, text=True, check=False)
    assert re.findall('<node name="(..)" .* online="true"', done.stdout) == ["n1", "n2"]
    assert re.search(
        '<resource id="db" .* role="Promoted".* active="true".* orphaned="false".* failed="false"', done.stdout
    )
    assert (done.returncode, done.stderr) == (
        64,
        "crm_mon: hamgr does not support this call: it needs --output-as=xml\n",
    )


def test_the_monitor_of_pgsqlms_gets_its_answers_without_etcd(cluster):
    cluster.call("crm_master --update 1001")
    queries = ("crm_resource -r db --meta -g notify", "crm_node --partition", "crm_master --quiet --get-value")
    for cluster.has_quorum in (True, False):
        assert [cluster.call(line) for line in queries] == ["true", "n1 n2", "1001"]
    for line in ("crm_node -q", "crm_master -v 1001", "attrd_updater -p -n lsn -Q", "crm_attribute -N n2 -n rack"):
        assert cluster.call(line) == 102


@pytest.mark.parametrize(
    "line",
    [
        "attrd_updater -n a -v 1 -D",
        "attrd_updater -n a -v 1 -d soon",
        "attrd_updater -v 1",
        "cibadmin -C -o constraints -X '<rsc_location/>'",
        "cibadmin -C -o constraints -X '<rsc_location'",
        """cibadmin -C -o constraints -X '<rsc_location id="a" rsc="set" node="n1" score="1"/>'""",
        """cibadmin -D -X '<primitive id="vm"/>'""",
        "cibadmin -Q --xpath //constraints",
        "cibadmin -Q --xpath //node_state//lrm_resource",
        "crmadmin -D",
        "crm_attribute -t rsc_defaults -n a -v 1",
        "crm_attribute -n a -v",
        "crm_attribute -n a -v 1 more",
        "crm_attribute -n a -v 1 -G",
        "crm_attribute -N n2 -n rack -D",  # it is in the cluster file
        "crm_mon -1",
        "crm_node -R n2",
        "crm_node",
        "crm_resource -r vm --cleanup",
        "crm_resource -r vm --ban",
        "crm_resource -r vm -m -p target-role -v Stopped",
        "crm_resource -r vm -z -p cpu",
        "crm_resource -r set -z -p cpu -v 1",
        "crm_simulate -sL",
        "pacemakerd --features",
        "stonith_admin -F n2",
    ],
)
def test_an_unsupported_form_fails_loudly_and_changes_nothing(cluster, line):
    with capture_logs() as logs:
        assert cluster.call(line) == 64
    assert [(entry["event"], entry["resource"]) for entry in logs] == [("helper_call_unsupported", "db")]
    assert not cluster.list_values()


def test_drbd_attr_lists_its_attributes_and_ends_their_dampening(cluster, monkeypatch):
    monkeypatch.setattr(threading, "Timer", Mock())
    path = "/cib/status/node_state[@id='1']/transient_attributes/instance_attributes/nvpair[starts-with(@name,'drbd-')]"
    for name in ("drbd", "drbd-r0"):
        cluster.call(f"attrd_updater -n {name} --update-both 1 --delay 5")
    cluster.call("attrd_updater -n drbd-r0 --delete")
    assert cluster.call(f'cibadmin -Q --xpath "{path}"') == '<nvpair id="status-1-drbd-r0" name="drbd-r0" value="1"/>'
    cluster.call("attrd_updater -n drbd-r0 --update-delay --delay 0")
    assert cluster.call(f'cibadmin -Q --xpath "{path}"') == 105
