"""What `snapshot` and `restore` refuse and say. The campaign in tests/fixtures/restore_campaign has the restores."""

import json
import re
from dataclasses import replace

import pytest
from fixtures.snapshot_world import CLAIM, DB, DEFINITIONS, READY, open_world
from hamgr_sandbox.plain_workloads import make_claim, make_stateful_set

from hamgr.cli.disks.subject import read_subject
from hamgr.cli.restore.record import Record, copy_claim, name_staging_claim
from hamgr.cli.restore.steps import SNAPSHOT_SOURCE, Reading, Step, choose_step
from hamgr.cli.restore.wording import describe_result
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import ZONE
from hamgr.kube.objects import NODE, POD, PV, PVC, STATEFUL_SET, STORAGE_CLASS, Kind, uid_of
from hamgr.kube.reclaim import ANNOTATION_RESTORE, ANNOTATION_RESTORED
from hamgr.kube.snapshots import VOLUME_SNAPSHOT

RESTORE = ("restore", "deployment/db", "--from=pv/kept")
APPLICATION = Kind("Application", "/apis/argoproj.io/v1alpha1", "applications")
KUSTOMIZATION = Kind("Kustomization", "/apis/kustomize.toolkit.fluxcd.io/v1", "kustomizations")


@pytest.fixture
def world(tmp_path, capsys):
    with open_world(tmp_path, capsys) as made:
        made.add_volume("kept")
        yield made


def refuse(world, *words):
    """Return the command's message, once it has failed without any change."""
    before = [world.kube.get(path) for path in (DB, CLAIM, PV.path("present"))]
    code, text = world.run(*(words or (*RESTORE, "--yes")))
    assert code not in (0, 130), text
    assert [world.kube.get(path) for path in (DB, CLAIM, PV.path("present"))] == before
    return text


def define(world, kind):
    group, version = kind.base.split("/")[2:]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind.name, "plural": kind.plural}}
    spec["versions"] = [{"name": version, "served": True, "storage": True, "schema": schema}]
    world.kube.post(DEFINITIONS, {"metadata": {"name": f"{kind.plural}.{group}"}, "spec": spec})
    return {"apiVersion": f"{group}/{version}", "kind": kind.name}


def test_it_lists_only_this_claims_disks_and_asks_before_any_change(world):
    world.add_volume("foreign", claim="other")
    code, text = world.run("restore", "deployment/db")
    assert (code, "pv/kept" in text, "foreign" in text, "present" in text) == (0, True, False, False)
    assert "is left behind on pv/present" in refuse(world, *RESTORE)
    assert "not this claim's data" in refuse(world, "restore", "pvc/data-db", "--from=pv/foreign")


@pytest.mark.parametrize(
    ("source", "said"),
    [
        ("pv/used", "belongs to claim default/other"),
        ("pv/doomed", "is being deleted"),
        ("pv/far", "no ready node fits"),
        ("pv/none", "does not exist"),
        ("kept", "takes it as pv/kept"),
        ("none", "has no VolumeSnapshot none"),
        ("../secrets", "is not the name"),
    ],
)
def test_an_unusable_source_is_refused(world, source, said):
    world.add_volume("used", "Bound", claim="other")
    world.add_volume("doomed", policy="Delete")
    term = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["far"]}]}
    world.add_volume("far", nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
    assert said in refuse(world, "restore", "deployment/db", f"--from={source}", "--yes")


def test_whatever_would_keep_the_claim_is_found_before_the_stop(world):
    world.kube.patch_merge(CLAIM, {"metadata": {"finalizers": ["backup.example/keep"]}})
    assert "the finalizer backup.example/keep" in refuse(world)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db"}}]
    world.add(
        POD, "dump", {"phase": "Succeeded"}, spec={"volumes": volumes, "containers": [{"name": "a", "image": "a"}]}
    )
    assert "`kubectl delete pod dump -n default`" in refuse(world)


def test_argo_cd_must_be_paused(world):
    world.annotate(CLAIM, **{"argocd.argoproj.io/tracking-id": "shop:/PersistentVolumeClaim:default/data-db"})
    assert "--gitops-paused" in refuse(world)
    assert world.run(*RESTORE, "--dry-run", "--gitops-paused")[0] == 0
    resources = [{"kind": "PersistentVolumeClaim", "namespace": "default", "name": "data-db"}]
    fields = define(world, APPLICATION) | {"spec": {"syncPolicy": {"automated": {}}}}
    world.add(APPLICATION, "shop", **fields)
    world.kube.patch_merge(APPLICATION.path("shop", "default"), {"status": {"resources": resources}})
    assert "kubectl patch applications.argoproj.io shop" in refuse(world, *RESTORE, "--yes", "--gitops-paused")
    world.kube.patch_merge(APPLICATION.path("shop", "default"), {"spec": {"syncPolicy": {"automated": None}}})
    assert world.run(*RESTORE, "--dry-run")[0] == 0


def test_flux_must_be_suspended(world):
    labels = {"kustomize.toolkit.fluxcd.io/name": "shop", "kustomize.toolkit.fluxcd.io/namespace": "default"}
    world.kube.patch_merge(DB, {"metadata": {"labels": labels}})
    world.add(KUSTOMIZATION, "shop", **define(world, KUSTOMIZATION), spec={"prune": True})
    assert "`flux suspend kustomization shop -n default`" in refuse(world)
    world.kube.patch_merge(KUSTOMIZATION.path("shop", "default"), {"spec": {"suspend": True}})
    assert world.run(*RESTORE, "--dry-run")[0] == 0


@pytest.mark.parametrize("words", [("snapshot", "deployment/db"), ("snapshot", "test", "deployment/db"), RESTORE])
def test_a_pair_and_several_claims_are_refused_with_the_remedy(world, words):
    volumes = world.kube.get(DB)["spec"]["template"]["spec"]["volumes"]
    more = {"name": "logs", "persistentVolumeClaim": {"claimName": "logs"}}
    world.kube.patch_merge(DB, {"spec": {"template": {"spec": {"volumes": [*volumes, more]}}}})
    assert words == RESTORE or "Keep its data on one claim" in refuse(world, *words)
    world.annotate(DB, **{"hamgr.io/pair": "{}"})
    world.kube.patch_merge(DB, {"spec": {"template": {"spec": {"schedulingGates": [{"name": "hamgr.io/adopted"}]}}}})
    assert "docs/keep-the-data.md" in refuse(world, *words)
    assert world.list_snapshots() == []


@pytest.mark.parametrize("options", [("--every=daily",), ("--keep=3",), ("--every=1h", "--keep=0"), ("--class=other",)])
def test_a_wrong_option_takes_no_snapshot(world, options):
    refuse(world, "snapshot", "deployment/db", "-n", "default", *options)
    assert world.list_snapshots() == []


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("-n", "default", "--help"), "records a schedule"),
        (("lsit", "deployment/db"), "lsit"),
        (("-n", "default", "list", "deployment", "db"), "has no snapshot"),
    ],
)
def test_the_verb_is_found_among_the_options(world, words, said):
    assert said in world.run("snapshot", *words)[1]


def read(replicas=0, claim_on="old", reserved=True, pods=(), is_claim_going=False):
    claim = {"metadata": {"name": "data", "uid": "1"}, "spec": {"volumeName": claim_on}} if claim_on else None
    if is_claim_going:
        claim["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
    reference = {"namespace": "shop", "name": "data"} | ({} if reserved else {"uid": "0"})
    volume = {
        "metadata": {"name": "new", "annotations": {ANNOTATION_RESTORED: "night"}},
        "spec": {"claimRef": reference},
    }
    return Reading("shop", "data", replicas, True, claim, None, volume, pods, pods)


def test_the_claim_goes_after_the_reservation_and_before_the_server():
    pod = {"metadata": {"name": "db-1"}, "status": {"phase": "Running"}}
    assert choose_step(read(replicas=1, reserved=False)) is Step.RESERVE_VOLUME
    assert choose_step(read(replicas=1, pods=(pod,))) is Step.DELETE_CLAIM
    assert choose_step(read(replicas=1, pods=(pod,), is_claim_going=True)) is Step.STOP_SERVER
    assert choose_step(read(pods=(pod,), is_claim_going=True)) == "pod db-1 is stopping"
    assert choose_step(read(claim_on="", pods=(pod,))) == "pod db-1 is stopping"
    assert choose_step(read(claim_on="")) is Step.CREATE_CLAIM
    assert choose_step(read(claim_on="new")) == "Kubernetes is binding claim data"
    assert isinstance(choose_step(read(is_claim_going=True)), str)


def test_the_server_runs_on_while_a_snapshot_keeps_the_claim():
    reading = read(replicas=1)
    reading.claim["metadata"]["finalizers"] = [SNAPSHOT_SOURCE]
    assert choose_step(replace(reading, has_unready_snapshots=True)) is Step.DELETE_UNREADY_SNAPSHOTS
    assert "while a snapshot of it is not ready" in choose_step(reading)


def test_a_deleted_workload_is_to_be_applied_without_a_server(world):
    assert "apply its manifest first, with `replicas: 0`" in refuse(world, "restore", "deployment/gone")


def test_the_last_restore_has_finished_only_once_its_server_is_ready(world):
    world.annotate(CLAIM, **{ANNOTATION_RESTORE: "night"})
    world.observe_deployment()
    text = world.run("restore", "deployment/db")[1]
    assert ("server is not ready: it has no pod yet" in text, "has finished" in text) == (True, False)
    world.start_server()
    assert "has finished" in world.run("restore", "deployment/db")[1]
    assert "last restore" not in world.run("restore", "deployment/db")[1]


def test_a_repeated_command_keeps_the_writes_since_the_interrupted_one(world):
    world.annotate(CLAIM, **{ANNOTATION_RESTORE: "night"})
    assert "would only wait" in world.run("restore", "deployment/db", "--from=night", "--dry-run")[1]
    world.start_server()
    assert "still has whatever the server has written" in world.run("restore", "deployment/db", "--from=night")[1]


def record_restore(world, source="night", volume="kept", **more):
    record = json.loads(Record(source, volume, "present", copy_claim(world.kube.get(CLAIM)), 1).to_text())
    world.annotate(DB, **{ANNOTATION_RESTORE: json.dumps(record | more)})


def test_an_undo_before_the_deletion_leaves_the_server_running_and_keeps_the_copy(world, monkeypatch):
    world.start_server()
    record_restore(world)
    monkeypatch.setattr("hamgr.cli.restore.swap.has_seen_template", lambda _: True)
    code, text = world.run("restore", "deployment/db", "--from=pv/present", "--yes")
    assert (code, "is not restarted" in text, "restore is undone" in text) == (0, True, True), text
    assert world.kube.get(PV.path("kept"))["spec"]["persistentVolumeReclaimPolicy"] == "Retain"


def test_an_undo_after_the_deletion_says_that_the_server_restarts(world):
    world.kube.patch_merge(CLAIM, {"metadata": {"finalizers": ["example.com/hold"]}})
    world.kube.delete(CLAIM, uid=uid_of(world.kube.get(CLAIM)), grace=0)
    record_restore(world)
    assert "The server restarts" in world.run("restore", "deployment/db", "--from=pv/present", "--dry-run")[1]


def test_the_undo_of_release_0_9s_restore_waits_for_the_server_that_it_was_stopping(world):
    world.start_server()
    world.kube.patch_merge(DB, {"spec": {"replicas": 0}})
    record_restore(world, erases_replaced=False)
    code, text = world.run("restore", "deployment/db", "--from=pv/present", "--yes", "--timeout=1s")
    assert (code, "pod db-1-a is stopping" in text, world.kube.get(DB)["spec"]["replicas"]) == (69, True, 0), text


def test_another_source_takes_the_place_of_an_interrupted_restore_whose_disk_is_gone(world):
    record_restore(world, "pv/gone", "gone")
    code, text = world.run("restore", "deployment/db")
    assert (code, "Choose another source" in text, "pv/kept" in text) == (69, True, True)
    assert "This one takes its place" in world.run(*RESTORE, "--dry-run")[1]


@pytest.mark.parametrize("damage", [{"replicas": "1"}, {"claim": {"metadata": {}}}, {"volume": None}])
def test_a_damaged_record_is_named(world, damage):
    record_restore(world, **damage)
    assert "is damaged" in refuse(world)


@pytest.mark.parametrize(
    "damage",
    [{"labels": 5}, {"annotations": ["a"]}, {"labels": {"a": 1}}, {"managedFields": "a"}, {"ownerReferences": [1]}],
)
def test_a_record_with_mistyped_metadata_is_damaged(world, damage):
    claim = copy_claim(world.kube.get(CLAIM))
    record_restore(world, claim=claim | {"metadata": claim["metadata"] | damage})
    assert "is damaged" in refuse(world, "restore", "deployment/db", "--dry-run")


def test_the_question_says_that_passwords_go_back(world):
    assert "accounts and passwords go back" in world.run(*RESTORE, "--dry-run")[1]


def rehearse(world, source="night"):
    return world.run("restore", "deployment/db", f"--from={source}", "--dry-run")


def test_the_dry_run_finds_that_no_node_fits(world):
    world.add_snapshot("night")
    world.kube.patch_merge(DB, {"spec": {"template": {"spec": {"nodeSelector": {"pool": "removed"}}}}})
    assert "autoscaler" in refuse(world, "restore", "deployment/db", "--from=night", "--dry-run")


def test_the_new_disk_stays_in_its_zone_or_the_question_names_the_other(world):
    world.add_snapshot("night")
    world.kube.patch_merge(NODE.path("n1"), {"metadata": {"labels": {ZONE: "a"}}})
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["b"]}]}
    world.kube.patch_merge(PV.path("present"), {"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
    assert "the new disk is created in zone a" in rehearse(world)[1]

    world.add(NODE, "n2", READY, {"labels": {ZONE: "b"}}, spec={})
    world.kube.patch_merge(NODE.path("n2"), {"spec": {"taints": None}})
    assert "Warning" not in rehearse(world)[1]
    world.run("restore", "deployment/db", "--from=night", "--yes", "--timeout=1s")
    assert list(find_staging_claim(world)["metadata"]["annotations"].values()) == ["n2"]


def find_staging_claim(world):
    return world.kube.get(PVC.path(name_staging_claim("data-db"), "default"))


def test_a_disk_that_the_cloud_has_refused_is_asked_for_again(world, monkeypatch):
    world.add_snapshot("night")
    words = "restore", "deployment/db", "--from=night", "--yes", "--timeout=1s"
    world.run(*words)
    before = find_staging_claim(world)["metadata"]["annotations"]
    world.annotate(PVC.path(name_staging_claim("data-db"), "default"), **dict.fromkeys(before))
    monkeypatch.setattr("hamgr.cli.restore.preparation._EXPLAIN_EVERY_S", 0)
    world.run(*words)
    assert find_staging_claim(world)["metadata"]["annotations"] == before


QUOTA = "exceeded quota: q, requested: requests.storage=1Gi, used: requests.storage=1Gi, limited: requests.storage={}"


@pytest.mark.parametrize(
    ("refusal", "code"), [(QUOTA.format("1Gi"), 0), (QUOTA.format("512Mi"), 69), ("a policy demands a label", 69)]
)
def test_a_rule_against_the_new_claim_is_found_and_a_full_quota_is_none(world, monkeypatch, refusal, code):
    post = Kube.post

    def admit(kube, path, body):
        if path == PVC.collection("default"):
            raise Forbidden(403, "Forbidden", refusal)
        return post(kube, path, body)

    monkeypatch.setattr(Kube, "post", admit)
    monkeypatch.setattr("hamgr.cli.restore.checks._explain_exceeded_quota", lambda *_: "")  # the stand-in has no quotas
    assert rehearse(world, "pv/kept")[0] == code


def test_a_kept_disk_names_its_claim_among_several(world):
    volumes = world.kube.get(DB)["spec"]["template"]["spec"]["volumes"]
    more = {"name": "dumps", "persistentVolumeClaim": {"claimName": "dumps"}}
    world.kube.patch_merge(DB, {"spec": {"template": {"spec": {"volumes": [*volumes, more]}}}})
    world.add_volume("old-dumps", claim="dumps")
    world.add_volume("foreign", claim="other")
    assert "Claim default/data-db gets the data of pv/kept" in rehearse(world, "pv/kept")[1]
    assert "Claim default/dumps gets the data of pv/old-dumps" in rehearse(world, "pv/old-dumps")[1]
    assert "pvc/data-db, pvc/dumps" in rehearse(world, "pv/foreign")[1]
    assert all(each in world.run("restore", "deployment/db")[1] for each in ("pv/kept", "pv/old-dumps"))


def test_a_set_is_not_scaled_down_if_that_deletes_its_other_claim(world):
    workload = make_stateful_set("set", 1)[-1]
    workload["spec"]["volumeClaimTemplates"].append(make_claim("logs"))
    workload["spec"]["persistentVolumeClaimRetentionPolicy"] = {"whenScaled": "Delete"}
    world.kube.post(STATEFUL_SET.collection("default"), workload)
    world.add_volume("of-set", claim="data-set-0")
    assert "would delete claim logs-set-0" in refuse(world, "restore", "statefulset/set", "--from=pv/of-set", "--yes")


def test_a_disk_without_a_class_is_restored_by_another_class_or_snapshot_warns(world):
    world.add_snapshot("night")
    fast = world.kube.get(STORAGE_CLASS.path("fast"))
    world.kube.delete(STORAGE_CLASS.path("fast"), uid=uid_of(fast), grace=0)
    assert (
        "could not go back to a snapshot: no StorageClass" in world.run("snapshot", "deployment/db", "--timeout=1s")[1]
    )
    world.add(STORAGE_CLASS, "other", provisioner=fast["provisioner"])
    code, text = rehearse(world)
    assert (code, "StorageClass other does" in text) == (0, True), text


def test_an_imported_snapshot_is_listed_as_the_claims_own(world):
    world.add_snapshot("night", **{"hamgr.io/snapshot-of": "elsewhere/deployment/db"})
    source = {"persistentVolumeClaimName": None, "volumeSnapshotContentName": "retained"}
    world.kube.patch_merge(VOLUME_SNAPSHOT.path("night", "default"), {"spec": {"source": source}})
    assert "night" in world.run("snapshot", "list", "deployment/db")[1]
    assert "an imported snapshot" in world.run("restore", "deployment/db")[1]
    assert "Warning" not in rehearse(world)[1]


def test_the_list_says_which_disk_each_choice_comes_from(world):
    world.add_snapshot("empty", **{"hamgr.io/source-volume": "present"})
    world.add_snapshot("good", **{"hamgr.io/source-volume": "kept"})
    rows = {line.split()[0]: line for line in world.run("restore", "deployment/db")[1].splitlines() if line}
    assert ("the present one" in rows["empty"], "an earlier one, pv/kept" in rows["good"]) == (True, True)


@pytest.mark.parametrize(("origin", "code"), [("scheduled", 0), ("manual", 69)])
def test_only_a_scheduled_snapshot_that_is_not_ready_gives_way(world, origin, code):
    world.add_snapshot("refused")
    path = VOLUME_SNAPSHOT.path("refused", "default")
    world.kube.patch_merge(path, {"metadata": {"labels": {"hamgr.io/snapshot": origin}}})
    world.kube.patch_merge(f"{path}/status", {"status": {"readyToUse": False}})
    world.kube.patch_merge(CLAIM, {"metadata": {"finalizers": [SNAPSHOT_SOURCE]}})
    assert (rehearse(world, "pv/kept")[0], len(world.list_snapshots())) == (code, 1)
    world.run(*RESTORE, "--yes", "--timeout=1s")
    assert len(world.list_snapshots()) == bool(code)


def test_an_interrupted_restore_is_checked_again_before_it_stops_a_server(world):
    world.start_server()
    record_restore(world)
    words = "restore", "deployment/db", "--yes", "--timeout=1s"
    world.kube.patch_merge(NODE.path("n1"), {"spec": {"taints": [{"key": "cordoned", "effect": "NoSchedule"}]}})
    assert "no ready node fits" in refuse(world, *words)
    spec = world.kube.get(DB)["spec"]["template"]["spec"]
    world.add(POD, "dump", {"phase": "Succeeded"}, spec=spec)
    assert "`kubectl delete pod dump -n default`" in refuse(world, *words)
    assert world.run("restore", "deployment/db", "--from=pv/present", "--dry-run")[0] == 0


def remove_claim(world):
    world.kube.patch_merge(CLAIM, {"metadata": {"finalizers": None}})
    world.kube.delete(CLAIM, uid=uid_of(world.kube.get(CLAIM)), grace=0)


def test_a_restore_after_an_interrupted_undo_goes_back_to_the_servers_disk(world):
    record = Record("night", "kept", "present", copy_claim(world.kube.get(CLAIM)), 1).reverse()
    world.annotate(DB, **{ANNOTATION_RESTORE: record.to_text()})
    remove_claim(world)
    world.add_volume("older")
    text = world.run("restore", "deployment/db", "--from=pv/older", "--yes", "--timeout=1s")[1]
    assert "undo it with `hamgr restore deployment/db -n default --from pv/present`" in text


def test_a_restore_of_a_claim_can_be_run_again_once_that_claim_is_gone(world):
    record_restore(world)
    remove_claim(world)
    assert "was interrupted" in world.run("restore", "pvc/data-db", "--dry-run")[1]
    assert "does not exist" in world.run("restore", "pvc/misspelt")[1]


def test_a_set_whose_ordinals_begin_at_1_is_started_with_one_replica(world):
    workload = make_stateful_set("set", 0)[-1]
    workload["spec"]["ordinals"] = {"start": 1}
    world.kube.post(STATEFUL_SET.collection("default"), workload)
    subject = read_subject(world.kube, "statefulset/set", "default")
    record = Record("pv/kept", "kept", "", copy_claim(world.kube.get(CLAIM)), 0)
    assert "--replicas=1`" in next(describe_result(world.kube, subject, record))


def test_the_command_that_erases_a_replaced_disk_fails_once_a_claim_has_that_disk_again(world):
    subject, claim = read_subject(world.kube, "deployment/db", "default"), copy_claim(world.kube.get(CLAIM))
    text = " ".join(describe_result(world.kube, subject, Record("pv/present", "present", "kept", claim, 1)))
    patch = json.loads(re.search("patch pv kept --type=json -p '(.*?)'", text)[1])
    with pytest.raises(KubeError):
        world.kube.patch_json(PV.path("present"), patch)
    assert world.kube.patch_json(PV.path("kept"), patch)["spec"]["persistentVolumeReclaimPolicy"] == "Delete"


def test_a_replaced_disk_that_is_gone_is_not_offered(world):
    record = Record("pv/kept", "kept", "erased", copy_claim(world.kube.get(CLAIM)), 1)
    world.annotate(DB, **{ANNOTATION_RESTORE: record.to_text()})
    code, text = world.run("restore", "deployment/db", "--dry-run")
    assert (code, "gets the data of pv/kept" in text, "erased" in text) == (0, True, False)


def test_a_record_without_a_volume_is_damaged(world):
    record = Record("pv/kept", "", "present", copy_claim(world.kube.get(CLAIM)), 1)
    world.annotate(DB, **{ANNOTATION_RESTORE: record.to_text()})
    assert "is damaged" in refuse(world)
