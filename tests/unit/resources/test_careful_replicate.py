"""`replicate` stops no database for a stale plan or an unsuitable image, and restores it whatever others have done."""

from copy import deepcopy
from dataclasses import replace

import pytest
from fixtures.mode_world import EMPTY, NAMESPACE, Killed, World

from hamgr.api.codes import CANNOT_INITIALIZE, REFUSAL
from hamgr.api.status import CRITICAL, Finding
from hamgr.cli.change import Change, check_file
from hamgr.kube.claim_marks import read_single_settings
from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, POD, PVC, SECRET, SERVICE, STATEFUL_SET
from hamgr.resources.adoption.pairing import PLAIN, Pairing
from hamgr.resources.adoption.workload import Workload


class SharedWorld(World):
    """Somebody else works in it. hooks: by an event, what happens once right after it."""

    def __init__(self, *arguments, **metadata):
        self.hooks, self.stops, self.foreign_set, self.refusal = {}, 0, "", ""
        super().__init__(*arguments, **metadata)

    def add_foreign_pair(self, namespace="blog"):
        """It has the same ids as this workload's would, and a primary."""
        other = Workload(DEPLOYMENT, deepcopy(self.read(DEPLOYMENT, "db")))
        other.obj["metadata"] |= {"namespace": namespace, "name": "db" if namespace != NAMESPACE else "twin"}
        text = self.revisions[-1]
        self.foreign_set = Pairing(PLAIN, "db", "other{instance-suffix}").add_set(
            text, check_file(Change(text, "")), other, []
        )
        self.revisions.append(self.foreign_set)
        self.record = {"master": 1}

    def edit_file(self):
        self.revisions.append(f"{self.revisions[-1]}# edited\n")

    def _fire(self, event):
        self.hooks.pop(event, lambda: None)()

    def _settle(self):
        was_up, revisions = POD.path("db-0", NAMESPACE) in self.objects, self.revisions
        self.revisions = [EMPTY] if self.foreign_set else revisions
        super()._settle()
        self.revisions, self.record = revisions, None if self.refusal else self.record
        if was_up and POD.path("db-0", NAMESPACE) not in self.objects:
            self.stops += 1
            self._fire("stop")
        if PVC.path(self.claims[1], NAMESPACE) in self.objects:
            self._fire("disk")

    def read_status(self):
        if not (self.refusal and "db-set" in self.revisions[-1]):
            return super().read_status()
        self.record = {"master": None}
        status, self.record = super().read_status(), None
        refusal = Finding("resource-unpromoted", self.refusal, CRITICAL, "db-set", data={REFUSAL: CANNOT_INITIALIZE})
        return replace(status, findings=(refusal,))

    def write_file(self, before, after, origin="", released=None):
        if origin.startswith("unreplicate"):
            self._fire("undo")
        super().write_file(before, after, origin, released)

    @property
    def server(self):
        return self.read(self.kind, "db")["spec"]["template"]["spec"]["containers"][1]

    def assert_restored(self, start):
        assert self.read_state()[0][DEPLOYMENT.path("db", NAMESPACE)] == start[DEPLOYMENT.path("db", NAMESPACE)]
        for path in (SERVICE.path("db", NAMESPACE), PVC.path("data", NAMESPACE), POD.path("db-0", NAMESPACE)):
            assert self.read_state()[0][path] == start[path]


def change_image(world):
    world.server["image"] = "example.com/db:2"


def add_service(world):
    world._add(SERVICE, "late", {"selector": {"app": "db"}})


def change_server(world):
    world.settings = {"time_zone": "+08:00"}


def add_warning(world):
    world.findings = (Finding("agent-note", "the restart discards what SET GLOBAL has changed", resource="db-db:0"),)


def add_obstacle(world):
    world.findings = (Finding("not-replicable", "it is read-only", resource="db-db:0"),)


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (SharedWorld.add_foreign_pair, "changed the cluster file"),
        (SharedWorld.edit_file, "changed the cluster file"),
        (change_image, "changed deployment/db"),
        (add_service, "changed its Services"),
        (change_server, "has changed since the preview"),
        (add_obstacle, "it is read-only"),
    ],
)
def test_a_plan_that_went_stale_during_the_question_changes_nothing(change, words):
    world, expected = SharedWorld(), SharedWorld()
    change(expected)
    assert words in str(world.run("replicate", while_asked=lambda: change(world)).exception)
    assert (world.stops, world.read_state()) == (0, expected.read_state())


def test_adopt_stops_no_database_either_if_the_cluster_file_has_changed_during_its_question():
    world = SharedWorld()
    assert "changed the cluster file" in str(world.run("adopt", while_asked=world.edit_file).exception)
    assert world.stops == 0


def test_a_warning_that_appears_during_the_question_is_shown_with_a_second_question():
    world, answers = SharedWorld(), []
    result = world.run("replicate", while_asked=lambda: answers.append(add_warning(world)))
    assert (result.exit_code, len(answers), "SET GLOBAL" in result.stderr) == (0, 2, True)


@pytest.mark.parametrize("past", ["", "adopt"])
def test_changes_that_leave_the_plan_as_it_is_refuse_nothing(past):
    world = SharedWorld()
    if past:
        world.order(past)
    add_warning(world)

    def touch():
        world.patch_merge(DEPLOYMENT.path("db", NAMESPACE), {"metadata": {"labels": {"team": "a"}}})
        world._add(SERVICE, "web", {"selector": {"app": "web"}})

    assert "is a pair" in world.run("replicate", while_asked=touch).stdout


@pytest.mark.parametrize("metadata", [{}, {"labels": {"hamgr.io/protect": "true"}}])
@pytest.mark.parametrize(("event", "stops"), [("disk", 0), ("stop", 1)])
def test_another_pair_that_takes_the_name_meanwhile_neither_blocks_the_undo_nor_is_touched(event, stops, metadata):
    world = SharedWorld(**deepcopy(metadata))
    start = world.read_state()[0]
    world.hooks[event] = world.add_foreign_pair
    assert "is a single database again" in world.run("replicate").stdout
    world.assert_restored(start)
    assert (world.stops, world.revisions[-1], world.record) == (stops, world.foreign_set, {"master": 1})
    assert SECRET.path("db-pair", NAMESPACE) not in world.objects


def test_an_undo_leaves_the_secrets_of_a_pair_with_the_same_name_in_its_namespace():
    world = SharedWorld()
    world.hooks["stop"] = lambda: world.add_foreign_pair(NAMESPACE)
    assert "is a single database again" in world.run("replicate").stdout
    assert {SECRET.path(name, NAMESPACE) for name in ("db-pair", "db-pair-keys")} <= world.objects.keys()


@pytest.mark.parametrize("event", ["disk", "stop"])
def test_a_pair_that_a_second_command_has_made_of_the_same_workload_is_not_undone(event):
    world = SharedWorld()
    world.hooks[event] = lambda: world.order("replicate")
    result = world.run("replicate")
    assert (result.exit_code, "Restoring" in result.stdout, "db-set" in world.revisions[-1]) == (1, False, True)


def test_the_leader_gets_the_settings_before_the_stop_and_only_until_a_primary_serves():
    world, seen = SharedWorld(), []
    world.hooks["stop"] = lambda: seen.append(read_single_settings(world.read(PVC, "data")))
    world.order("replicate")
    assert (seen, read_single_settings(world.read(PVC, "data"))) == ([world.settings], {})
    assert "time_zone" not in world.revisions[-1]


@pytest.mark.parametrize("twist", ["", "file changes during the undo", "resumed"])
def test_a_refused_first_promotion_restores_the_exact_template(twist):
    world = SharedWorld()
    start, world.refusal = world.read_state()[0], "cannot initialize the set: the restart would change time_zone"
    if twist == "resumed":
        world.hooks["stop"] = lambda: setattr(world, "changes_left", 4)  # itself, two Services, the cluster file
        with pytest.raises(Killed):
            world.order("replicate")
        assert "db-set" in world.revisions[-1]
    elif twist:
        world.hooks["undo"] = world.edit_file
    assert "would change time_zone" in str(world.run("replicate").exception)
    world.assert_restored(start)
    assert "db-set" not in world.revisions[-1]


@pytest.mark.parametrize(
    "said",
    [
        'unable to start container process: exec: "--version": executable file not found in $PATH: unknown',
        "/usr/bin/container-entrypoint: line 2: exec: --: invalid option\nexec: usage: exec [-cl] [-a name]",
        "/entrypoint.sh: 2: exec: --version: not found",
        "[FATAL tini (7)] exec --version failed: No such file or directory",
    ],
)
def test_an_image_that_needs_its_cmd_is_refused_before_anything_changes(said):
    world = SharedWorld()
    world.disks[""], before = said, world.read_state()
    assert "`args: [run-mysqld]`" in str(world.run("replicate").exception)
    assert (world.stops, world.read_state()) == (0, before)
    ((container,),) = (pod["spec"]["containers"] for pod in world.disk_pods)
    assert container.keys().isdisjoint({"command", "env", "envFrom", "volumeMounts"})


@pytest.mark.parametrize("said", ["Completed, exit code 0", "/start.sh: /config/my.cnf: No such file or directory"])
def test_any_other_end_of_the_trial_refuses_nothing(said):
    world = SharedWorld()
    world.disks[""] = said
    assert "is a pair" in world.order("replicate")


def test_a_user_who_may_not_create_pods_gets_a_warning(monkeypatch):
    def forbid(*_):
        raise Forbidden(403, "Forbidden", "pods is forbidden")

    monkeypatch.setattr(World, "_run_disk_pod", forbid)
    output = SharedWorld().order("replicate")
    assert ("could not try" in output, "is a pair" in output) == (True, True)


@pytest.mark.parametrize(
    "fields", [{"image": "mariadb:11.4"}, {"image": "docker.io/library/mariadb:11.8"}, {"args": ["run-mysqld"]}]
)
def test_the_official_image_and_a_container_with_arguments_need_no_trial(fields):
    world = SharedWorld()
    world.server.update(fields)
    world.order("replicate")
    assert world.disk_pods == []


def make_named_world(*, any_role):
    world = World(STATEFUL_SET)
    world.read(STATEFUL_SET, "db")["spec"]["serviceName"] = "pods"
    if any_role:
        world.read(SERVICE, "pods")["metadata"]["annotations"] = {"hamgr.io/any-role": "true"}
    return world


def add_config(world, text):
    world._add(CONFIG_MAP, "app", {})["data"] = {"app.ini": text}


def test_both_instances_of_a_stateful_set_get_the_pods_name_so_its_users_refuse_nothing():
    world = make_named_world(any_role=False)
    add_config(world, "host = db-0.pods")
    assert "db-0.pods leads to the primary" in world.order("replicate")
    assert "hostname: db-0" in world.revisions[-1]


def test_a_deployment_gets_no_host_name():
    world = World()
    world.order("replicate")
    assert "hostname" not in world.revisions[-1]


@pytest.mark.parametrize(
    "text", ["db-0.pods", "mysql://app@db-0.pods:3306/app", "DB-0.pods.shop", "h=db-0.pods.shop.svc.cluster.local."]
)
def test_a_name_that_cannot_follow_is_refused_while_a_config_map_uses_it(text):
    world = make_named_world(any_role=True)
    add_config(world, text)
    before, refusal = world.read_state(), str(world.run("replicate").exception)
    assert ("db-0.pods.shop.svc" in refusal, "ConfigMap app" in refusal) == (True, True)
    assert world.read_state() == before


def test_a_name_that_cannot_follow_is_refused_while_a_pod_uses_it():
    world = make_named_world(any_role=True)
    client = world._add(POD, "web", {"containers": [{"name": "web", "env": [{"name": "DB", "value": "db-0.pods"}]}]})
    assert "used by Pod web" in str(world.run("replicate").exception)
    client["status"] = {"phase": "Succeeded"}
    assert world.run("replicate", "--dry-run").exit_code == 0


@pytest.mark.parametrize(
    "text",
    ["db", "db-0", "pods.shop", "mydb-0.pods", "old-db-0.pods", "db-0.pods2", "db-0.pods.blog", "db-0.pods.shop2"],
)
def test_other_names_only_get_the_warning_with_the_full_name(text):
    world = make_named_world(any_role=True)
    add_config(world, f"host = {text}\n")
    result = world.run("replicate", "--dry-run")
    assert (result.exit_code, "hostname" in result.stdout) == (0, False)
    assert "db-0.pods.shop.svc will stay with instance 0" in " ".join(result.stderr.split())


def test_config_maps_that_may_not_be_listed_refuse_nothing(monkeypatch):
    world, list_all = make_named_world(any_role=True), World.list

    def list_allowed(self, path, **selectors):
        if path.endswith("configmaps"):
            raise Forbidden(403, "Forbidden", "configmaps is forbidden")
        return list_all(self, path, **selectors)

    monkeypatch.setattr(World, "list", list_allowed)
    result = world.run("replicate", "--dry-run")
    assert (result.exit_code, "You may not list configmaps" in " ".join(result.stderr.split())) == (0, True)
