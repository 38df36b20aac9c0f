"""A host crash under hamgr and under Pacemaker with Corosync: the same group, agents, nodes and power switch.

    make bench-classic [BENCH_ARGS="--crashes N --dir DIR"]

As root. The crashed node is never hamgr's leader or Pacemaker's DC, which is the better case for both.
"""

from __future__ import annotations

import argparse
import os
import random
import shlex
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from statistics import median
from xml.etree import ElementTree as ET

from hamgr_sandbox.classic.database import DatabasePair
from hamgr_sandbox.classic.harness import PAIR
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.node_files import locate

Times = list[tuple[float, float]]  # from each crash to the address on the other node, and to its first row

_DIRECTORIES = ("/etc/corosync", "/var/lib/corosync", "/var/lib/pacemaker", "/var/log")
_BOOT = """
until [ -s /etc/corosync/corosync.conf ]; do sleep 0.1; done
install -d -o hacluster -g haclient /var/lib/pacemaker/{cib,cores,pengine} /var/log/pacemaker
install -D "$0" /run/sbin/fence_sandbox
mount -t overlay overlay -o lowerdir=/run/sbin:/usr/sbin /usr/sbin
corosync
exec pacemakerd
"""


def _crash(pair: DatabasePair, writer: Writer, node: str) -> tuple[float, float]:
    other = pair.get_other(node)
    time.sleep(3 + random.random())  # at any point of the heartbeats' and tokens' cycles
    at = pair.sandbox.host(node).crash()
    pair.wait(lambda: pair.list_address_holders() == [other], "the address")
    address_s = time.monotonic() - at
    rows = pair.wait(lambda: [r for r in writer.acknowledged() if r.at > at and r.server.startswith(other)], "a row")
    if lost := pair.count_lost_rows(writer):
        raise SystemExit(f"{lost} acknowledged rows are lost")
    pair.sandbox.start(node)
    return address_s, rows[0].at - at


def _measure(pair: DatabasePair, crashes: int, await_rest: Callable[[], str]) -> Times:
    with pair.start_writer() as writer:
        return [_crash(pair, writer, await_rest()) for _ in range(crashes)]


def measure_hamgr(directory: Path, crashes: int) -> Times:
    with DatabasePair(directory) as pair:
        pair.apply(pair.prepare_document())
        return _measure(pair, crashes, pair.await_rest)


def measure_pacemaker(directory: Path, crashes: int, totem: str) -> Times:
    boot = {"pacemaker": ["bash", "-ec", _BOOT, str(directory / "fence_sandbox")]}
    with DatabasePair(
        directory, replace(PAIR, hamgrd=False, node_directories=_DIRECTORIES, node_commands=boot)
    ) as pair:
        hosts = [pair.sandbox.host(node) for node in pair.nodes]
        nodes = "".join(f"node {{\nname: {h.name}\nnodeid: {h.number}\nring0_addr: {h.address}\n}}\n" for h in hosts)
        for node in pair.nodes:
            (locate(pair.sandbox.layout, node, "/etc/corosync") / "corosync.conf").write_text(
                f"totem {{\nversion: 2\ncluster_name: bench\n{totem}\n}}\nnodelist {{\n{nodes}}}\n"
                "quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n"
            )
        dc = _await_dc(pair)
        pair.run(dc, "crm_attribute -n stonith-action -v off; crm_attribute -t op_defaults -n timeout -v 120s")
        pair.run(dc, "crm_attribute -t rsc_defaults -n resource-stickiness -v 100")
        pair.run(dc, f"cibadmin --replace --scope resources --xml-text {shlex.quote(_build_resources(pair))}")
        return _measure(pair, crashes, lambda: _move_off_dc(pair))


def _await_dc(pair: DatabasePair) -> str:
    pair.wait(lambda: "Online: [ n1 n2 ]" in pair.run("n1", "crm_mon -1", check=False), "Pacemaker's nodes", 120)
    return pair.run("n1", "crmadmin --dc_lookup --quiet").strip()


def _move_off_dc(pair: DatabasePair) -> str:
    dc = _await_dc(pair)
    pair.run(dc, f"crm_resource -r database --ban -N {dc}; crm_resource --wait")
    pair.run(dc, "crm_resource -r database --clear; crm_resource --wait")
    pair.wait(lambda: pair.list_address_holders() == [pair.get_other(dc)], "the group to leave the DC")
    return pair.get_other(dc)


def _build_resources(pair: DatabasePair) -> str:
    root = ET.Element("resources")
    _add_primitive(root, "power", {"class": "stonith", "type": "fence_sandbox"}, {"pcmk_host_list": "n1 n2"})
    group = ET.SubElement(root, "group", id="database")
    for member in pair.prepare_document()["resources"][0]["members"]:
        agent = dict(zip(("class", "provider", "type"), member["agent"].split(":"), strict=True))
        operations = ET.SubElement(_add_primitive(group, member["id"], agent, member["params"]), "operations")
        ET.SubElement(operations, "op", member["operations"]["monitor"], id=f"{member['id']}-monitor", name="monitor")
    return ET.tostring(root, encoding="unicode")


def _add_primitive(parent: ET.Element, name: str, agent: dict[str, str], params: dict[str, str]) -> ET.Element:
    primitive = ET.SubElement(parent, "primitive", agent, id=name)
    values = ET.SubElement(primitive, "instance_attributes", id=f"{name}-params")
    for key, value in params.items():
        ET.SubElement(values, "nvpair", id=f"{name}-{key}", name=key, value=value)
    return primitive


def _print_row(name: str, times: Times, ours: Times) -> None:
    cells = []
    for index, what in enumerate(("address", "first write")):
        values = [each[index] for each in times]
        ratio = "" if times is ours else f", hamgr {median(each[index] for each in ours) / median(values):.2f} of it"
        cells.append(f"{what} {median(values):.1f} s ({min(values):.1f} to {max(values):.1f}{ratio})")
    print(f"{name}: {'; '.join(cells)}; load {os.getloadavg()[0]:.1f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--crashes", type=int, default=5)
    parser.add_argument("--dir", type=Path, default=Path("build/bench-classic"))
    options = parser.parse_args()
    if os.geteuid() or options.crashes < 1:
        parser.error("it needs root, and at least one crash")
    directory = options.dir.resolve()
    ours = measure_hamgr(directory, options.crashes)
    _print_row("hamgr", ours, ours)
    for name, totem in {"Pacemaker, defaults": "", "Pacemaker, 1 s token": "token: 1000"}.items():
        _print_row(name, measure_pacemaker(directory, options.crashes, totem), ours)


if __name__ == "__main__":
    main()
