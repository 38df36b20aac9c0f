"""When a member of the chart's etcd is replaced. tests/real/test_worst_crash.py replaces real ones."""

import pytest

from hamgr.leader import etcd_replacement
from hamgr.store.config import StoreConfig
from hamgr.store.etcd_members import EtcdMember

ENDPOINTS = tuple(f"https://etcd-{number}.etcd.system.svc:2379" for number in range(3))
REPLACEMENT = ["remove", "existing", "data-etcd-0", "etcd-0", "add"]


def make_object(name, ready=True, node=None, revision="1"):
    metadata = {"name": name, "uid": name, "labels": {"controller-revision-hash": revision}}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}
    return {"metadata": metadata, "spec": {"nodeName": node}, "status": status}


class World:
    """Plays Kubernetes, its cache and etcd. Member 0 is on the dead node n0, and n3 is free."""

    def __init__(self, config):
        self.now, self.steps, self.settings = 0, [], {"replace-after": "60s"}
        self.objects = {f"n{n}": make_object(f"n{n}", n > 0) for n in range(4)}
        self.objects |= {f"etcd-{n}": make_object(f"etcd-{n}", n > 0, f"n{n}") for n in range(3)}
        self.members = [EtcdMember(1, (ENDPOINTS[0].replace("2379", "2380"),), True)]
        self.replacement = etcd_replacement.MemberReplacement(config, self, self, print, lambda: self.now)

    def run(self, seconds, down=ENDPOINTS[:1]):
        for _ in range(seconds):
            self.replacement.advance(down)
            self.now += 1
        return self.steps

    def get(self, _kind, name=None, _namespace=""):
        return self.objects.get(name) if name else {"metadata": {}, "data": self.settings}

    def list(self, _kind):
        return [obj for name, obj in self.objects.items() if name.startswith("n")]

    def admit(self, _what, seconds):
        return seconds

    def patch_merge(self, _path, body):
        self.settings |= body["data"]
        self.steps += body["data"].values()

    def delete(self, path, **_):
        self.steps.append(path.rpartition("/")[2])

    def list_members(self, _config):
        return self.members

    def remove_member(self, _config, member):
        self.steps.append("remove")
        self.members.remove(member)

    def add_member(self, _config, url):
        self.steps.append("add")
        self.members.append(EtcdMember(2, (url,), False))


@pytest.fixture
def world(tmp_path, monkeypatch):
    (ca := tmp_path / "ca").write_text("-----BEGIN CERTIFICATE-----")
    made = World(StoreConfig(ENDPOINTS, ca=ca))
    monkeypatch.setattr(etcd_replacement, "etcd_members", made)
    return made


def test_a_lost_member_is_replaced_once_after_the_delay(world):
    assert world.run(59) == []
    assert world.run(300) == REPLACEMENT
    assert world.run(2, down=()) == [*REPLACEMENT, None]


def test_the_next_leader_finishes_a_replacement(world):
    world.members.clear()
    assert world.run(5) == REPLACEMENT[1:]


@pytest.mark.parametrize(
    "changed",
    [make_object("n3", False), make_object("etcd-0", True, "n3"), make_object("etcd-0", False, "n3", revision="2")],
    ids=["no spare node", "only the leader cannot reach it", "a failed upgrade"],
)
def test_no_disk_is_discarded_in_vain(world, changed):
    world.objects[changed["metadata"]["name"]] = changed
    assert world.run(300) == []


def test_nothing_is_replaced_while_a_second_member_is_down_or_without_the_setting(world):
    assert world.run(300, down=ENDPOINTS[:2]) == []
    world.settings.clear()
    assert world.run(300) == []


def test_a_node_that_returns_gets_time_to_start_its_member(world):
    del world.objects["n3"]
    world.run(300)
    world.objects["n0"] = make_object("n0")
    assert world.run(59) == []


def test_a_member_that_keeps_failing_on_a_healthy_node_gets_a_new_disk(world):
    world.objects["etcd-0"] = make_object("etcd-0", False, "n3")
    assert world.run(100) == REPLACEMENT


@pytest.mark.parametrize(("annotations", "times"), [({}, 1), ({"volume.kubernetes.io/selected-node": "n3"}, 2)])
def test_a_class_that_binds_at_once_is_not_asked_for_disk_after_disk_in_a_full_zone(world, annotations, times):
    assert world.run(100) == REPLACEMENT
    world.objects["etcd-0"] = make_object("etcd-0", False)
    world.objects["data-etcd-0"] = {"metadata": {"annotations": annotations}, "spec": {"volumeName": "pv"}}
    assert world.run(900) == REPLACEMENT * times
