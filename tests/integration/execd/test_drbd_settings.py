"""Which settings in drbd.conf the status warns of."""

import platform
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from hamgr.execd.drbd import find_hazard, read_options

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
