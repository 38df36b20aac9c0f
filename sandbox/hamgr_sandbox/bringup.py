"""Starting a sandbox: addresses and network, certificates, control plane, power switch, nodes."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from urllib.parse import urlsplit

import yaml

from hamgr.api.exits import Exit
from hamgr_sandbox import access, addresses, fence_agent, plane, proxy
from hamgr_sandbox.apiserver import certificates
from hamgr_sandbox.client import load_kubeconfig
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.etcd import EtcdMember, find_etcd, free_port, plan_members
from hamgr_sandbox.host import Host
from hamgr_sandbox.init import Service, Spec
from hamgr_sandbox.layout import BACK_ENDS, NODE_NAMES, Layout, Options, Record
from hamgr_sandbox.network import Network
from hamgr_sandbox.programs import control_machine, switch_machine
from hamgr_sandbox.real import control as real_control
from hamgr_sandbox.real.tools import check_machine

_API_PORT = 6443

Report = Callable[[str], None]


def check(options: Options) -> None:
    """Raises SandboxError when no sandbox can be like that."""
    if not 1 <= options.nodes <= addresses.MAX_NODES:
        text = f"a sandbox has 1 to {addresses.MAX_NODES} nodes, not {options.nodes}"
        raise SandboxError(text, Exit.USAGE)
    if options.kubeconfig and not Path(options.kubeconfig).is_file():
        raise SandboxError(f"there is no kubeconfig {options.kubeconfig}", Exit.CONFIG)
    if options.kubernetes not in BACK_ENDS:
        raise SandboxError(f"unknown back end {options.kubernetes!r}: choose {' or '.join(BACK_ENDS)}", Exit.USAGE)
    if (options.classic or options.has_executor) and os.geteuid():
        raise SandboxError("local resources need root, for addresses and mounts", Exit.NO_PERMISSION)
    if options.system_pods and not options.real:
        raise SandboxError("--system-pods needs --kubernetes real", Exit.USAGE)
    if options.real:
        if options.kubeconfig:
            raise SandboxError("--kubernetes real starts its own cluster: leave out --kubeconfig", Exit.USAGE)
        check_machine()


def make_directory(root: Path) -> None:
    """The sandbox's own. Raises SandboxError when it cannot be written."""
    try:
        root.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise SandboxError(
            f"cannot make {root}: {error.strerror}; choose another with --dir", Exit.NO_PERMISSION
        ) from error
    if not os.access(root, os.W_OK):
        raise SandboxError(f"{root} is not writable; choose another with --dir", Exit.NO_PERMISSION)


class BringUp:
    """One start. `report` hears a line about each step."""

    def __init__(self, layout: Layout, options: Options, report: Report) -> None:
        self._layout = layout
        self._options = options
        self._report = report

    def start(self, before_nodes: Callable[[Record], None] = lambda _record: None) -> Record:
        """Start everything, without waiting for the nodes. Raises SandboxError, NetworkError, OSError."""
        options = self._options
        plan = addresses.reserve(self._layout.root)
        if plan.loopback:
            self._report(
                "not root: nodes are groups of processes on loopback addresses, a pulled disk kills its holder"
            )
        else:
            Network(addresses.sandbox_id(self._layout.root), plan).up()
        members = [] if options.etcd_endpoints else plan_members(options.etcd_members, plan.host)
        if options.classic:
            members = plane.list_classic_members(plan, options.nodes)
        etcd = tuple(member.endpoint for member in members) or _as_urls(options.etcd_endpoints)
        port = free_port(plan.host, _API_PORT)
        api = _server_of(Path(options.kubeconfig)) if options.kubeconfig else f"https://{plan.host}:{port}"
        outside = [*([] if members else etcd), *([api] if options.kubeconfig else [])]
        record = Record(
            id=addresses.sandbox_id(self._layout.root),
            slot=plan.slot,
            loopback=plan.loopback,
            options=options,
            etcd=etcd,
            api=api,
            kubeconfig=options.kubeconfig or str(self._layout.kubeconfig),
            relays=_relay_ports(plan, [*etcd, api] if plan.loopback else outside),
        )
        record.save(self._layout.record)
        self._write_access(record)
        self._layout.user_settings.write_text(
            yaml.safe_dump(plane.user_settings(self._layout, record), sort_keys=False)
        )
        self._start_control(record, members, port)
        self._start_switch()
        before_nodes(record)
        for name in record.node_names:
            start_node(self._layout, record, name)
        self._report(f"started {len(record.node_names)} nodes: {', '.join(record.node_names)}")
        return record

    def _write_access(self, record: Record) -> None:
        """Write certificates, tokens and kubeconfigs. The first two also cover nodes that are added later."""
        layout, plan = self._layout, record.plan
        hosts = [plan.host, plan.api_service, *map(plan.node, range(1, addresses.MAX_NODES + 1))]
        layout.tls.mkdir(mode=0o700)
        authority = certificates.ensure(layout.tls, hosts).authority
        if not record.options.kubeconfig:
            admin = access.administrator()
            access.write_kubeconfig(layout.kubeconfig, record.api, authority, admin)
            users = [admin, *map(access.node, NODE_NAMES)]
            users += (
                real_control.create_users(layout, record) if record.options.real else map(access.daemon, NODE_NAMES)
            )
            access.write_tokens(layout.tokens, users)
        for name in record.node_names:
            write_node_access(layout, record, name)

    def _start_control(self, record: Record, members: Sequence[EtcdMember], port: int) -> None:
        control = control_machine(self._layout)
        control.home.mkdir(exist_ok=True)
        services: list[Service] = []
        if members:
            binary = find_etcd()
            if binary.warning:
                self._report(f"warning: {binary.warning}")
            self._layout.etcd.mkdir(mode=0o700, exist_ok=True)
            services += plane.etcd_services(self._layout, binary, members, control.logs)
            version = ".".join(map(str, binary.version))
            self._report(f"started etcd {version} ({binary.path}): {' '.join(record.etcd)}")
        if record.options.classic:
            del services[1:]  # the other members run on the nodes
        elif record.options.real:
            services += real_control.prepare_services(self._layout, record, control.logs)
            self._report(f"started a real Kubernetes control plane: {record.api}")
        elif not record.options.kubeconfig:
            more = record.options.apiserver_args
            services.append(plane.api_service(self._layout, record.plan.host, port, control.logs, more))
            services.append(plane.controllers_service(record, control.logs))
            self._report(f"started a stand-in Kubernetes API server and controllers: {record.api}")
        if not record.options.classic:
            services += plane.storage_services(self._layout, record, control.logs)
        self._layout.disks.mkdir(exist_ok=True)
        if record.relays:
            cables = control.home / "cables.json"
            proxy.save(plane.cables(self._layout, record), cables)
            services.append(plane.proxy_service(cables, control.logs))
        control.boot(
            Spec(
                services=services,
                log=str(control.home / "init.log"),
                held=str(control.held_file),
                isolate=not record.loopback,
            )
        )

    def _start_switch(self) -> None:
        switch = switch_machine(self._layout)
        switch.home.mkdir(exist_ok=True)
        fence_agent.install_agent(self._layout.fence_agent, self._layout.root)
        switch.boot(
            Spec(
                services=[plane.switch_service(self._layout, switch.logs)],
                log=str(switch.home / "init.log"),
                held=str(switch.held_file),
                isolate=False,
            )
        )


def write_node_access(layout: Layout, record: Record, name: str) -> None:
    """Write the kubeconfigs of a node's kubelet and hamgrd. On a foreign cluster both use the given credentials."""
    layout.node(name).mkdir(parents=True, exist_ok=True)
    server, authority = record.seen_from(name, record.api), certificates.CertificateFiles(layout.tls).authority
    users = {
        layout.node_kubeconfig(name): access.node(name).name,
        layout.hamgrd_kubeconfig(name): real_control.HAMGRD_USER if record.options.real else access.daemon(name).name,
    }
    for path, user in users.items():
        if record.options.kubeconfig:
            access.relayed_kubeconfig(Path(record.kubeconfig), path, server)
        else:
            access.write_kubeconfig(path, server, authority, access.read_tokens(layout.tokens)[user])


def start_node(layout: Layout, record: Record, name: str) -> None:
    """Write hamgrd's settings and boot the node."""
    host = Host(layout, record, name)
    if record.options.hamgrd:
        settings = plane.hamgrd_settings(layout, record, name)
        (host.home / "hamgrd.yaml").write_text(yaml.safe_dump(settings, sort_keys=False))
    host.start()


def _as_urls(endpoints: Sequence[str]) -> tuple[str, ...]:
    return tuple(endpoint if "//" in endpoint else f"http://{endpoint}" for endpoint in endpoints)


def _relay_ports(plan: addresses.AddressPlan, urls: Sequence[str]) -> dict[str, int]:
    """A port of its own for each server, the server's own number where that is free."""
    ports: dict[str, int] = {}
    for url in urls:
        wished = urlsplit(url).port or _API_PORT
        ports[url] = free_port(plan.node(1) if plan.loopback else plan.host, 0 if wished in ports.values() else wished)
    return ports


def _server_of(kubeconfig: Path) -> str:
    return load_kubeconfig(kubeconfig).server
