"""`hamgr post-render` makes a chart's manifests say what the live objects do."""

import pytest
import yaml
from fixtures.mode_world import NAMESPACE, World

from hamgr.kube.errors import NotFound
from hamgr.kube.objects import DEPLOYMENT, PVC, SERVICE, STATEFUL_SET
from hamgr.resources.adoption.rendered import patch_manifests
from hamgr.resources.adoption.workload import AdoptionError

UNTOUCHED = "# Source: settings.yaml\nkind: ConfigMap\nmetadata: {name: db}\ndata: {day: 2020-01-01}\n"


def render(world):
    objects = ((world.kind, "db"), (SERVICE, "db"), (SERVICE, "pods"))
    chart = [{"kind": k.name, "metadata": {"name": name}, "spec": world.read(k, name)["spec"]} for k, name in objects]
    return f"---\n{UNTOUCHED}{yaml.safe_dump_all(chart, explicit_start=True)}"


@pytest.mark.parametrize(
    ("kind", "commands"),
    [
        (DEPLOYMENT, []),
        (DEPLOYMENT, ["adopt"]),
        (DEPLOYMENT, ["replicate"]),
        (STATEFUL_SET, ["replicate"]),
        (DEPLOYMENT, ["replicate", "unreplicate --keep=1"]),
    ],
)
def test_the_original_manifests_come_out_as_the_live_objects_are(kind, commands):
    world = World(kind)
    original = render(world)
    for command in commands:
        world.order(*command.split())
    patched = patch_manifests(original, world, world.workload, NAMESPACE)
    specs, live = ([each.get("spec") for each in yaml.safe_load_all(text)] for text in (patched, render(world)))
    assert (specs, UNTOUCHED in patched) == (live, True)


def test_the_kept_claim_stays_in_use_after_the_stale_one_was_deleted():
    world = World()
    chart = render(world)
    world.order("replicate")
    world.order("unreplicate", "--keep=1")
    del world.objects[PVC.path("data", NAMESPACE)]
    assert '"claimName": "data-1"' in patch_manifests(chart, world, world.workload, NAMESPACE)


def test_a_new_image_and_the_spelling_of_scalars_pass_and_a_new_service_gets_the_role():
    world = World()
    chart = render(world).replace("image: example.com/db:1", 'image: example.com/db:2\n        args: ["1e3", 22:22]')
    world.order("replicate")
    patched = patch_manifests(chart.replace("name: pods", "name: new"), world, world.workload, NAMESPACE)
    assert ("example.com/db:2" in patched, '"1e3"' in patched, patched.count("hamgr.io/role: ")) == (True, True, 2)
    assert "1342" not in patched


def test_a_release_that_is_installed_again_stays_a_pair_and_an_unknown_workload_is_refused():
    pair, single = World(), World()
    chart = render(pair)
    pair.order("replicate")
    for world in (pair, single):
        del world.objects[DEPLOYMENT.path("db", NAMESPACE)]
    assert "replicas: 0" in patch_manifests(chart, pair, "deployment/db", NAMESPACE)
    with pytest.raises(NotFound):
        patch_manifests(chart, single, "deployment/db", NAMESPACE)


@pytest.mark.parametrize("text", ["", "kind: [", "kind: Deployment", "kind: Deployment\nmetadata: {name: db}"])
def test_input_without_the_workload_is_refused(text):
    with pytest.raises(AdoptionError, match="manifests"):
        patch_manifests(text, World(), "deployment/db", NAMESPACE)
