"""Dry runs and image pulls: what they may conclude, and what they cost."""

from itertools import count
from types import SimpleNamespace

import pytest
from fixtures.checked_world import ADOPTED_MODE, CheckedWorld

from hamgr.api.status import DRY_RUNS_PER_S, Finding
from hamgr.api.verdict import Verdicts
from hamgr.cli import own_checks
from hamgr.cli.render.status import render_oneline
from hamgr.doctor.next_pod import draft_next_pod
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, name_of
from hamgr.kube.pods import node_of
from hamgr.kube.webhooks import POLICY
from hamgr.leader.status import checkup
from hamgr.leader.status.rehearsals import Budget

FORBIDDEN = 'pods "db-1" is forbidden: '
BY_POLICY = FORBIDDEN + "ValidatingAdmissionPolicy '{}' with binding 'b' denied request: {}"
BY_WEBHOOK = 'admission webhook "w" denied the request: '
QUOTA = FORBIDDEN + "exceeded quota: q, requested: pods=1, used: pods={}, limited: pods=1"
NO_RIGHT = 'pods is forbidden: User "hamgrd" cannot create resource "pods" in API group ""'
NOT_FOUND = 'failed to pull and unpack image "db:1": docker.io/library/db:1: not found'


def judge(status):
    ((_, verdict),) = Verdicts(status).judge_all()
    return str(verdict)


def list_notices(status):
    return [each.code for each in status.notices]


@pytest.fixture
def world():
    return CheckedWorld()


@pytest.mark.parametrize(
    ("code", "message", "notices"),
    [
        pytest.param(422, BY_POLICY.format("hamgrd-pods", "own labels alone"), ["rehearsal-unsure"], id="own policy"),
        pytest.param(409, 'pods "db-1" already exists', [], id="name of the old pod"),
        pytest.param(403, QUOTA.format(1), ["rehearsal-unsure"], id="quota of the old pod"),
        pytest.param(0, "did not answer within 5 s", ["rehearsal-unsure"], id="timeout"),
        pytest.param(403, NO_RIGHT, ["not-rehearsed"], id="no right"),
    ],
)
def test_an_error_that_the_controller_will_not_get_leaves_the_answer_yes(world, code, message, notices):
    world.kube.refusals.append(("POST", "/pods", code, message))
    status = world.start().settle()
    assert (judge(status), render_oneline(status)[1], list_notices(status)) == ("yes", 0, notices)
    assert not world.describe_target().keep


@pytest.mark.parametrize(
    ("method", "code", "message"),
    [
        ("POST", 422, BY_POLICY.format("by-user", "not you")),
        ("POST", 400, BY_WEBHOOK + "only controllers"),
        ("POST", 400, BY_WEBHOOK + "images must not come directly from Docker Hub"),
        ("POST", 400, BY_WEBHOOK + "the admission controller requires a memory limit"),
        ("POST", 409, BY_WEBHOOK + "already exists"),
        ("POST", 403, BY_WEBHOOK + NO_RIGHT),
        ("POST", 500, 'Internal error occurred: failed calling webhook "w": connection refused'),
        ("DELETE", 409, BY_WEBHOOK + "not now"),
        ("DELETE", 500, BY_WEBHOOK + "not now"),
    ],
)
def test_a_refusal_that_may_spare_the_real_request_is_unsure_and_holds_no_fence(world, method, code, message):
    world.kube.objects[POLICY.path("by-user")] = {"spec": {"validations": ["request.userInfo.username == 'a'"]}}
    world.kube.refusals.append((method, "/pods", code, message))
    status = world.start().settle()
    assert (judge(status), render_oneline(status)[1]) == ("unsure (admission-unsure)", 1)
    assert not world.describe_target().keep


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (422, BY_POLICY.format("by-content", "the controller needs a team label")),
        (400, 'admission webhook "controller.example.com" denied the request: needs a team label'),
        (400, BY_WEBHOOK + "Pod/default/wifi-controller-db-1 needs a team label"),
        (403, BY_WEBHOOK + QUOTA.format(1)),
        (403, QUOTA.format(2)),
        (403, FORBIDDEN + "no PriorityClass with name high was found"),
    ],
)
def test_a_refusal_of_the_pod_itself_keeps_the_old_pod_until_it_ends(world, code, message):
    world.kube.objects[POLICY.path("by-content")] = {"spec": {"validations": ["has(object.metadata.labels.team)"]}}
    world.kube.refusals.append(("POST", "/pods", code, message))
    assert judge(world.start().settle()) == "no (unstartable)"
    assert message in world.describe_target().keep
    world.kube.refusals.clear()
    assert (judge(world.settle()), world.describe_target().keep) == ("yes", "")
    assert world.told == [("CannotFailOver", "db"), ("CanFailOver", "db")]
    assert world.events == [
        ("cannot_fail_over", "default/deployment/db: can fail over: no (unstartable)"),
        ("can_fail_over", "default/deployment/db: can fail over: yes"),
    ]


def test_a_secret_that_hamgrd_may_not_read_is_checked_with_the_callers_rights(world, monkeypatch):
    world.spec["containers"][0]["envFrom"] = [{"secretRef": {"name": "password"}}]
    world.kube.refusals.append(("GET", "/secrets/", 403, 'User "hamgrd" cannot get resource "secrets"'))
    status = world.start().settle()
    assert (judge(status), render_oneline(status)[1], list_notices(status)) == ("yes", 0, ["secrets-unseen"])
    world.kube.refusals.clear()
    world.kube.objects[POD.collection("default")] = {"metadata": {}, "items": world.cache.list(POD)}
    monkeypatch.setattr(world.kube, "close", lambda: None, raising=False)
    monkeypatch.setattr(own_checks, "Kube", lambda _config: world.kube)
    found = own_checks.rehearse_as_caller(type("Target", (), {"kubernetes": None}), status.notices)
    assert judge(status.with_more(found)) == "no (unstartable)"


def test_the_caller_does_not_repeat_an_obstacle_that_hamgrd_has_found(world, monkeypatch):
    world.spec["containers"][0]["envFrom"] = [{"secretRef": {"name": "password"}}]
    world.kube.refusals.append(("GET", "/secrets/", 403, 'User "hamgrd" cannot get resource "secrets"'))
    world.kube.refusals.append(("POST", "/pods", 403, FORBIDDEN + "violates PodSecurity"))
    status = world.start().settle()
    del world.kube.refusals[0]
    world.kube.objects[POD.collection("default")] = {"metadata": {}, "items": world.cache.list(POD)}
    monkeypatch.setattr(world.kube, "close", lambda: None, raising=False)
    monkeypatch.setattr(own_checks, "Kube", lambda _config: world.kube)
    target = type("Target", (), {"kubernetes": None})
    (found,) = own_checks.rehearse_as_caller(target, (*status.findings, *status.notices))
    assert "Secret default/password" in found.text


def test_a_workload_is_not_ok_before_its_first_rehearsal(world):
    status = world.start().publish()
    assert (judge(status), render_oneline(status)[1]) == ("not checked yet", 1)
    assert judge(world.settle()) == "yes"


def test_a_new_leader_holds_the_fence_by_its_predecessors_rehearsal(world):
    world.kube.refusals.append(("POST", "/pods", 403, FORBIDDEN + "violates PodSecurity"))
    world.start().settle()
    world.lead()
    assert "violates PodSecurity" in world.describe_target().keep
    assert (judge(world.publish()), len(world.told)) == ("no (unstartable)", 1)


def test_a_new_leader_does_not_say_yes_before_it_knows_where_a_resource_could_go():
    world = CheckedWorld(ADOPTED_MODE).start()
    banned = Finding("no-failover", "it is banned from all other nodes", resource="db", node="n1")
    world.store.values["status"] = world.settle().with_more([banned]).to_value()
    world.lead()
    assert (judge(world.publish(is_settled=False)), world.told) == ("no (no-failover)", [])
    assert judge(world.publish()) == "yes"


def test_every_change_of_a_rehearsal_is_a_dry_run(world):
    world.start().settle()
    changes = [each for each in world.kube.requests if each[0] != "GET"]
    assert {method for method, *_ in changes} == {"POST", "PATCH", "DELETE"}
    assert all(params["dryRun"] == "All" for *_, params in changes)
    assert all(body["dryRun"] == ["All"] for method, _, body, _ in changes if method == "DELETE")


def test_ten_workloads_fit_the_budget_of_one_period(world):
    world.spec["containers"][0]["envFrom"] = [{"secretRef": {"name": "password"}}]
    world.start().settle()
    world.kube.requests.clear()
    world.settle()
    own = [each for each in world.kube.requests if "webhookconfigurations" not in each[1]]
    assert 10 * len(own) + 4 <= 10 * DRY_RUNS_PER_S


def test_the_budget_spreads_requests_after_a_burst():
    pauses = []
    budget = Budget(lambda: 0.0, pauses.append)
    for _ in range(40 + 2 * DRY_RUNS_PER_S):
        budget.spend()
    assert (max(pauses[:40]), pauses[-1]) == (0, 2)


@pytest.mark.parametrize("change", [{"spec": {"paused": True}}, {"status": {"replicas": 1, "updatedReplicas": 0}}])
def test_a_template_that_is_not_rolled_out_is_not_the_next_pod(world, change):
    template = {"spec": world.start().spec | {"serviceAccountName": "new"}}
    world.labelled.change(DEPLOYMENT, "db", spec={"template": template})
    assert draft_next_pod(*world.catalog.list_workloads())["spec"]["serviceAccountName"] == "new"
    world.labelled.change(DEPLOYMENT, "db", **change)
    assert draft_next_pod(*world.catalog.list_workloads())["spec"].keys() == {"containers", "volumes"}


def answer_pulls(world, **messages):
    """Act as the kubelets: a node without a message gets the image. Return the nodes that were asked."""
    pods = [
        body for method, path, body, params in world.kube.requests if path.endswith("/pods") and "dryRun" not in params
    ]
    for pod in pods:
        waiting = {"state": {"waiting": {"reason": "ErrImagePull", "message": messages.get(node_of(pod))}}}
        state = waiting if node_of(pod) in messages else {"imageID": "sha256:a"}
        world.cache.put(POD, pod | {"status": {"containerStatuses": [{"name": "pull", **state}]}})
    return sorted(set(map(node_of, pods)))


def start_without_images(world):
    for node in world.cache.list(NODE):
        world.kube.objects[NODE.path(name_of(node))] = {}
    assert judge(world.start().settle()) == "not checked yet"


@pytest.mark.parametrize(
    ("messages", "verdict", "later"),
    [
        ({}, "yes", "yes"),
        ({"n2": NOT_FOUND, "n3": NOT_FOUND}, "no (image-missing)", "no (image-missing)"),
        ({"n2": NOT_FOUND}, "only after a wait (image-not-pulled)", "only after a wait (image-not-pulled)"),
        ({"n2": "429 Too Many Requests", "n3": "i/o timeout"}, "yes", "only after a wait (image-not-pulled)"),
    ],
)
def test_only_a_lasting_pull_error_on_every_node_keeps_the_old_pod(world, messages, verdict, later):
    start_without_images(world)
    assert answer_pulls(world, **messages) == ["n2", "n3"]
    assert judge(world.settle()) == verdict
    world.time += 120
    assert judge(world.settle()) == later
    assert bool(world.describe_target().keep) == verdict.startswith("no")


def test_of_many_nodes_one_tests_the_registry_and_all_confirm_a_missing_image(world):
    for number in range(4, 8):
        world.add_node(f"n{number}")
    start_without_images(world)
    missing = {f"n{number}": NOT_FOUND for number in range(2, 8)}
    assert len(answer_pulls(world, **missing)) == 1
    world.settle()
    assert answer_pulls(world, **missing) == sorted(missing)
    assert judge(world.settle()) == "no (image-missing)"


def test_all_candidates_pull_the_image_while_its_node_has_time_to_return(world):
    for number in range(4, 8):
        world.add_node(f"n{number}")
    start_without_images(world)
    tested = answer_pulls(world)
    world.parts.awaited.add("n1")
    world.settle()
    assert (len(tested), {*tested, *answer_pulls(world)}) == (1, {f"n{number}" for number in range(2, 8)})


def test_the_image_of_a_replacement_is_pulled_at_once_on_its_node(world):
    world.kube.objects[NODE.path("n2")] = {}
    world.start().add_own_pod("db-2", "n2", {"phase": "Pending"})
    world.images.pull_for_replacements([world.cache.find(POD, "db-2")])
    assert answer_pulls(world) == ["n2"]


def start_with_single_attacher(*denied):
    made = CheckedWorld()
    made.kube.denied = set(denied)
    spec = {"containers": [{"name": "csi-attacher", "args": ["--leader-election"]}]}
    made.add_pod("csi", "n1", spec, namespace="kube-system", ownerReferences=[{"kind": "ReplicaSet", "name": "csi"}])
    return made.start()


def warns_of_attacher(status):
    return any(each.code == "attacher-dies-with-node" for each in status.found)


@pytest.mark.parametrize("denied", [[], [("delete", "pods")]], ids=["replaceable", "without the right"])
def test_a_leader_warns_of_the_attacher_only_if_it_or_the_last_leader_found_the_right_missing(denied):
    world = start_with_single_attacher(*denied)
    assert not warns_of_attacher(world.publish())
    assert warns_of_attacher(world.settle()) == bool(denied)
    world.lead()
    assert warns_of_attacher(world.publish()) == bool(denied)


def test_the_status_follows_a_helm_upgrade_of_replace_attacher_within_one_period():
    world = start_with_single_attacher()
    assert not warns_of_attacher(world.settle())
    world.kube.denied.add(("delete", "pods"))
    assert warns_of_attacher(world.settle())
    world.kube.denied.clear()
    assert not warns_of_attacher(world.settle())


def test_a_change_of_rights_repeats_even_costly_checks_at_once():
    world = start_with_single_attacher(("delete", "pods"))
    draft = world.publish().with_findings(())
    world.checkup._valid_until = world.time + 60
    world.checkup.rehearsals.run_once()
    assert warns_of_attacher(world.checkup.prepare(is_failing_over=False)(draft))


@pytest.mark.parametrize("is_failing_over", [False, True])
def test_a_new_workload_does_not_wait_for_the_usual_pause_of_costly_checks(monkeypatch, is_failing_over):
    monkeypatch.setattr(checkup, "time", SimpleNamespace(thread_time=count(0.0, 0.5).__next__))
    world = CheckedWorld().start()
    world.settle()
    world.labelled.put(DEPLOYMENT, world.deployment | {"metadata": world.deployment["metadata"] | {"name": "new"}})

    def is_checked_after(seconds):
        world.time += seconds
        world.checkup.prepare(is_failing_over=is_failing_over)(world._draft())
        return world.checkup.cost_s > 0

    assert not is_checked_after(1)
    assert not world.checkup.advance()
    world.time += 5
    assert world.checkup.advance()
    assert is_checked_after(0) is not is_failing_over
    assert is_checked_after(10) is not is_failing_over
    assert not is_checked_after(10)


def test_the_findings_of_costly_checks_end_with_the_protection():
    world = CheckedWorld()
    world.spec["nodeSelector"] = {"host": "n1"}
    assert any(each.resource == world.name for each in world.start().settle().found)
    world.checkup._valid_until = world.time + 60
    world.labelled.remove(DEPLOYMENT, "db")
    status = world.checkup.prepare(is_failing_over=False)(world._draft())
    assert [each for each in status.found if each.resource == world.name] == []
