"""`hamgr manifest`, for a single server and for a pair that `replicate` has made."""

from copy import deepcopy

import pytest
import yaml
from fixtures.manifests import FROM_SECRET, ROOT_PASSWORD, make_pair, make_single, read_objects, run
from fixtures.manual import ROOT, SHOULD_WRITE
from fixtures.mode_world import NAMESPACE

from hamgr.cli.manifest import command
from hamgr.cli.manifest.dump import make_dump
from hamgr.cli.manifest.scratch import make_replaying_scratch
from hamgr.cli.manifest.source import Address, Source
from hamgr.kube.expansion import resolve_references
from hamgr.kube.objects import DEPLOYMENT, NETWORK_POLICY, PVC, SERVICE, STATEFUL_SET
from hamgr.resources.adoption.workload import Workload

TO = "--to=cloud:bucket/shop", "--rclone-secret=rclone"
FROM = "--from=cloud:bucket/shop/2027-01-10T030000Z_0-1-7.sql.gz", "--rclone-secret=rclone"


def read_pods(world):
    """Return the spec of the dump's pod, and that of the scratch server."""
    before = deepcopy(world.objects)
    (_, cron_job), (_, scratch) = (yaml.safe_load_all(run(world, each).stdout) for each in ("dump", "scratch"))
    assert world.objects == before
    return cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"], scratch["spec"]


def read_env(pod):
    return {each["name"]: each.get("value", each.get("valueFrom")) for each in pod["containers"][0]["env"]}


@pytest.mark.parametrize("kind", [DEPLOYMENT, STATEFUL_SET])
def test_both_get_the_image_the_secret_and_their_service(kind):
    pods = read_pods(make_pair(kind))
    assert (read_env(pods[0])["DB_READS_HOST"], read_env(pods[0])["DB_READS_PORT"]) == ("db-ro", "13306")
    for pod in pods:
        login = {"DB_HOST": "db", "DB_PORT": "13306", "DB_PASSWORD": FROM_SECRET["valueFrom"]}
        assert login.items() <= read_env(pod).items()
        assert (pod["containers"][0]["image"], "schedulingGates" in pod) == ("example.com/db:1", False)


@pytest.mark.parametrize(
    ("server", "expected"),
    [
        ({"env": [], "envFrom": [{"secretRef": {"name": "keys"}}]}, {"name": "keys", "key": ROOT_PASSWORD}),
        ({"env": [{"name": ROOT_PASSWORD, "value": "pa$$(ss) $(no)"}]}, "pa$$(ss) $$(no)"),
        ({"env": [{"name": "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD", "value": "1"}]}, None),
    ],
)
def test_the_password_comes_from_where_the_server_gets_it(server, expected):
    for pod in read_pods(make_pair(**server)):
        found = read_env(pod).get("DB_PASSWORD")
        assert (found["secretKeyRef"] if isinstance(found, dict) else found) == expected


def test_a_password_in_a_file_loses_its_last_newline():
    mounts = [{"name": "data", "mountPath": "/var/lib/mysql"}, {"name": "keys", "mountPath": "/keys"}]
    env = [{"name": f"{ROOT_PASSWORD}_FILE", "value": "/keys/root"}]
    world = make_pair(
        pod={"volumes": [{"name": "keys", "secret": {"secretName": "keys"}}]}, env=env, volumeMounts=mounts
    )
    expected = {"DB_PASSWORD": FROM_SECRET["valueFrom"], "DB_PASSWORD_IS_FILE": "yes"}
    assert all(expected.items() <= read_env(pod).items() for pod in read_pods(world))


def test_a_composed_password_is_composed_again_and_never_printed():
    world = make_pair(env=[{"name": "PART", **FROM_SECRET}, {"name": ROOT_PASSWORD, "value": "$(PART)-$$(PART)"}])
    for pod in read_pods(world):
        values = {}
        for name, value in read_env(pod).items():
            values[name] = resolve_references(value, values.get) if isinstance(value, str) else "private"
        assert (values["DB_PASSWORD"], ROOT_PASSWORD in values) == ("private-$(PART)", False)
        assert "private" not in str(pod)


def test_both_run_as_the_servers_user_and_may_write_to_the_new_disk():
    security = {"runAsUser": 1001, "runAsGroup": 1002, "allowPrivilegeEscalation": False}
    world = make_pair(pod={"securityContext": {"runAsNonRoot": True}}, securityContext=security)
    for pod in read_pods(world):
        assert pod["securityContext"] == {"runAsNonRoot": True, "fsGroup": 1002}
        assert pod["containers"][0]["securityContext"] == security


def test_an_existing_claim_keeps_its_size_unless_another_is_named():
    world = make_pair()
    claim, _ = yaml.safe_load_all(run(world, "dump", "--size=70Gi").stdout)
    world.post(PVC.collection(NAMESPACE), claim)
    assert next(yaml.safe_load_all(run(world, "dump").stdout)) == claim
    assert [run(world, *each).exit_code for each in (("dump", "--size=big"), ("scratch", "--size=1Gi"))] == [2, 2]


def read_pod(world, what, *options):
    spec = read_objects(world, what, *options)[-1]["spec"]
    return spec.get("jobTemplate", {"spec": spec})["spec"].get("template", {"spec": spec})["spec"]


def list_containers(pod):
    return [*pod.get("initContainers", ()), *pod["containers"]]


@pytest.mark.parametrize("kind", [DEPLOYMENT, STATEFUL_SET])
def test_a_single_server_needs_no_hamgr_and_is_dumped_through_its_service(kind):
    world = make_single(kind)
    world.read_file = pytest.fail
    env = read_env(read_pod(world, "dump"))
    assert (env["DB_HOST"], env["DB_PORT"], "DB_READS_HOST" in env) == ("db", "13306", False)
    assert "Only InnoDB tables" in run(world, "dump").stderr
    world.delete(SERVICE.path("db", NAMESPACE))
    env = read_env(read_pod(world, "dump"))
    assert (env["DB_HOST"], env["DB_PORT"]) == ("pods", "3306")
    world.delete(SERVICE.path("pods", NAMESPACE))
    assert "no Service leads to port 3306" in str(run(world, "dump").exception)


def test_a_pair_without_its_service_for_reads_is_dumped_from_the_primary():
    world = make_pair()
    world.delete(SERVICE.path("db-ro", NAMESPACE))
    env = read_env(read_pod(world, "dump"))
    assert (env["DB_HOST"], "DB_READS_HOST" in env) == ("db", False)


@pytest.mark.parametrize(
    ("server", "words"),
    [
        ({"image": "postgres:17"}, "only for MariaDB"),
        ({"image": "registry.example.com/library/mysql:8.4"}, "only for MariaDB"),
        ({"env": [{"name": "MARIADB_RANDOM_ROOT_PASSWORD", "value": "1"}]}, "made a random one"),
    ],
)
def test_a_server_that_cannot_be_dumped_is_refused(server, words):
    assert words in str(run(make_single(**server), "dump").exception)


@pytest.mark.parametrize(("what", "options"), [("dump", TO), ("load", FROM), ("scratch", FROM)])
def test_only_rclone_gets_the_key_and_it_gets_no_password(what, options):
    security = {"runAsNonRoot": True, "allowPrivilegeEscalation": False}
    pod = read_pod(make_single(securityContext=security), what, *options, "--rclone-image=mirror/rclone:1")
    (rclone,) = (each for each in list_containers(pod) if "rclone" in str(each["volumeMounts"]))
    assert (rclone["image"], "DB_" in str(rclone["env"])) == ("mirror/rclone:1", False)
    assert rclone["securityContext"] == security | {"readOnlyRootFilesystem": True, "runAsUser": 1009}


def test_a_scratch_server_for_a_file_knows_nothing_of_production_and_runs_no_events():
    pod = read_pod(make_pair(), "scratch", *FROM)
    assert ("keys" in str(pod), "persistentVolumeClaim" in str(pod)) == (False, False)
    assert "--event-scheduler=OFF" in pod["containers"][0]["args"]
    assert "name a dump with --from" in str(run(make_single(), "scratch").exception)


def test_a_load_cannot_be_applied_or_repeated_and_is_no_dump():
    (job,) = read_objects(make_single(), "load", *FROM)
    assert job["metadata"] == {
        "generateName": "db-load-",
        "namespace": NAMESPACE,
        "labels": {"hamgr.io/load-into": "db"},
    }
    assert (job["spec"]["backoffLimit"], job["spec"]["template"]["spec"]["restartPolicy"]) == (0, "Never")
    assert "stop the application and take a dump" in " ".join(
        run(make_single(), "load", *FROM, "--replace").stderr.split()
    )


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("dump", "--to=bucket/shop", TO[1]), "is not REMOTE:BUCKET/PATH"),
        (("dump", "--to=:local:/tmp", TO[1]), "is not REMOTE:BUCKET/PATH"),
        (("dump", "--to=s3://bucket/shop", TO[1]), "is not REMOTE:BUCKET/PATH"),
        (("dump", "--to=cloud:", TO[1]), "is not REMOTE:BUCKET/PATH"),
        (("dump", "--to=", TO[1]), "is not REMOTE:BUCKET/PATH"),
        (("dump", "--to=cloud:a\nb", TO[1]), "cannot be printed"),
        (("dump", TO[0]), "needs --rclone-secret"),
        (("dump", TO[1]), "need a bucket"),
        (("dump", "--replace"), "applies only to load"),
        (("load",), "name the dump with --from"),
        (("load", "--from=cloud:bucket/shop", TO[1]), "names no file"),
        (("load", "--from=bucket/shop/a.sql.gz"), "is not REMOTE:BUCKET/PATH"),
        (("load", "--from=a.sql.gz"), "there is no claim db-dumps"),
    ],
)
def test_a_wrong_place_is_refused(arguments, words):
    result = run(make_single(), *arguments)
    assert (result.exit_code != 0, result.stdout) == (True, "")
    assert words in result.stderr + str(result.exception)


def test_a_missing_secret_is_named_outside_the_manifest():
    assert "Secret rclone does not exist" in run(make_single(), "dump", *TO).stderr
    assert "has no key rclone.conf" in run(make_single(), "dump", TO[0], "--rclone-secret=keys").stderr


def test_the_kubelet_changes_no_script():
    for script in (ROOT / "hamgr/cli/manifest").glob("*.sh"):
        assert (
            resolve_references(script.read_text(), lambda name: "x" if name.isupper() else None) == script.read_text()
        )


def test_a_policy_that_would_block_the_dump_is_named_outside_the_manifest():
    world = make_pair()
    world.post(NETWORK_POLICY.collection(NAMESPACE), {"metadata": {"name": "deny"}, "spec": {"podSelector": {}}})
    result = run(world, "dump")
    assert ("NetworkPolicy deny" in result.stderr, "deny" in result.stdout) == (True, False)


@pytest.mark.parametrize("what", ["dump", "scratch"])
def test_the_examples_are_what_it_prints_for_the_tutorials_database(what):
    """HAMGR_WRITE_DOCS=1 writes them."""
    examples = ROOT / "config/examples"
    claim, deployment, _ = yaml.safe_load_all((examples / "mariadb-deployment.yaml").read_text())
    deployment["metadata"]["namespace"] = NAMESPACE
    (server,) = deployment["spec"]["template"]["spec"]["containers"]
    password = {"env": [server["env"][0] | {"name": "DB_PASSWORD"}]}
    addresses = Address("mariadb", 3306), Address("mariadb-ro", 3306)
    source = Source(
        Workload(DEPLOYMENT, deployment), server, "mariadb-db", 3306, *addresses, "root", password, claim["spec"]
    )
    objects = make_dump(source, "0 3 * * *", "") if what == "dump" else make_replaying_scratch(source)
    for each in objects:
        del each["metadata"]["namespace"]  # an example suits any
    text, file = command.render_manifest(what, source, objects), examples / f"mariadb-{what}.yaml"
    if SHOULD_WRITE:
        file.write_text(text)
    assert file.read_text() == text
