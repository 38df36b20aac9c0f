"""What `hamgr replicate` refuses in a pod template, and which containers it names."""

import pytest

from hamgr.resources.adoption.pair_pod import describe_companions, find_pod_obstacles


def make_spec(*others, init=(), **server):
    mount = {"name": "data", "mountPath": "/var/lib/mysql", "subPath": "database"}
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": "disk"}} for name in ("data", "again")]
    main = {"name": "db", **server, "volumeMounts": [mount, *server.get("volumeMounts", ())]}
    return {"containers": [*others, main], "initContainers": list(init), "volumes": [*volumes, {"name": "tmp"}]}


def make_container(**mount):
    return {"name": "web", "volumeMounts": [{"name": "data", "mountPath": "/srv", **mount}]}


@pytest.mark.parametrize(
    "spec",
    [
        make_spec(make_container(subPath="site")),
        make_spec(make_container(subPath="site", name="again", readOnly=True)),
        make_spec(make_container(subPath="database/uploads")),
        make_spec(make_container()),
        make_spec(init=[make_container(subPath="site")]),
        make_spec(init=[make_container() | {"restartPolicy": "Always"}]),
        make_spec(volumeMounts=make_container(subPath="site")["volumeMounts"]),
    ],
)
def test_a_claim_that_is_also_mounted_for_something_else_is_refused(spec):
    (obstacle,) = find_pod_obstacles(spec, "db")
    assert "also mounts claim disk, at /srv" in obstacle
    assert "`protect`" in obstacle


@pytest.mark.parametrize(
    "spec",
    [
        make_spec(make_container(readOnly=True)),
        make_spec(make_container(name="tmp")),
        make_spec(init=[make_container()]),
    ],
)
def test_a_container_that_reads_or_prepares_the_data_is_only_named(spec):
    assert not list(find_pod_obstacles(spec, "db"))
    assert describe_companions(spec, "db")[0].startswith("container web will also run beside the replica")
    assert not describe_companions(make_spec(), "db")


@pytest.mark.parametrize(
    ("hook", "is_refused"),
    [
        ({"exec": {"command": ["sh", "-c", "until mariadb -e 'CREATE USER a'; do sleep 1; done"]}}, True),
        ({"exec": {"command": ["/bin/bash", "-ec", "sleep 5 && echo 'CREATE USER a' | mysql"]}}, True),
        ({"exec": {"command": ["sh", "-c", "echo $(mariadb </init.sql)"]}}, True),
        ({"exec": {"command": ["/hooks/start.sh"]}}, True),
        ({"httpGet": {"port": 80}}, True),
        ({"exec": {"command": ["/bin/sh", "-c", "echo $(date) >/tmp/started 2>&1; chmod 600 /tmp/started"]}}, False),
        ({"sleep": {"seconds": 1}}, False),
    ],
)
def test_a_start_hook_that_may_write_to_the_server_is_refused(hook, is_refused):
    lifecycle = {"postStart": hook}
    for spec in (make_spec(lifecycle=lifecycle), make_spec({"name": "app", "lifecycle": lifecycle})):
        assert ["postStart" in each for each in find_pod_obstacles(spec, "db")] == [True] * is_refused
