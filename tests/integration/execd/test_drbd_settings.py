"""Which settings in drbd.conf the status warns of."""

import platform
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from hamgr.execd import drbd
from hamgr.execd.drbd import find_hazard, read_options
from hamgr.nodes.executor_protocol import PRESENT, Call
from hamgr.nodes.executors import Executors
from hamgr.store.values import Change, Entry

HANDLER = "/usr/lib/drbd/crm-fence-peer.sh"
DUMP = f"""<config>
<common><section name="disk"><option name="fencing" value="resource-and-stonith"/></section>
<section name="handlers"><option name="fence-peer" value="PATH=/helpers:$PATH {HANDLER}"/></section></common>
<resource name="r0"><section><option name="%s" value="%s"/></section></resource>
<resource name="r1"/></config>"""


@pytest.mark.parametrize(
    ("option", "value", "advice"),
    [
        ("protocol", "A", "set `protocol C`"),
        ("fencing", "resource-only", "set `fencing resource-and-stonith`"),
        ("fence-peer", HANDLER, "begin the handlers with PATH=/helpers:$PATH"),
        ("fence-peer", "/usr/lib/drbd/crm-fence-peer.9.sh", "the only one that hamgr supports"),
    ],
)
def test_a_resource_that_overrides_a_safe_setting_is_reported(option, value, advice):
    config = ET.fromstring(DUMP % (option, value))
    r0, r1 = (find_hazard(read_options(config, name), Path("/helpers"), platform.node()) for name in ("r0", "r1"))
    assert (advice in r0, r1) == (True, "")


def test_the_host_name_must_be_the_node_name():
    assert "node name other" in find_hazard(read_options(ET.fromstring(DUMP), "r1"), Path("/helpers"), "other")


@pytest.mark.parametrize(
    ("disks", "pinned", "codes"),
    [
        ("UpToDate/DUnknown", [], ["drbd-unsafe"]),
        ("UpToDate/DUnknown", ["db"], []),
        ("Outdated/DUnknown", [], []),
        ("UpToDate/UpToDate", [], []),
    ],
)
def test_a_disconnected_replica_whose_constraint_was_lost_is_reported(tmp_path, monkeypatch, disks, pinned, codes):
    (tmp_path / "drbdadm").write_text(f'#!/bin/sh\n[ "$3 $4" = "dstate r0" ] && echo {disks}')
    (tmp_path / "drbdadm").chmod(0o755)
    monkeypatch.setattr(drbd, "SYSTEM_PATH", str(tmp_path))
    is_cut_off = drbd.is_cut_off(Call(1, "b", drbd.DRBD_AGENT, "db", "monitor", 1, params={"drbd_resource": "r0"}))
    executors = Executors()
    executors.note(Change(PRESENT + "n2", Entry({"boot_id": "b", "drbd_cut_off": {"db": is_cut_off}}, 1, 1)))
    assert [each.code for each in executors.list_findings(["db"], pinned)] == codes
