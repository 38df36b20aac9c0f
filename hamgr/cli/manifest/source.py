"""Reads what the manifests take from a single MariaDB or a pair."""

import base64
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from hamgr_agents.passwords import PasswordSource
from hamgr_agents.root_password import explain_unknown_root, find_root_password, find_user_password

from hamgr.api.exits import Exit
from hamgr.cli.exits import CommandError
from hamgr.cli.manifest.password import pass_password
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pairs import list_pairs
from hamgr.cluster.tree import primitives, values_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.keep_data.dumps.findings import name_dumps
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, PVC, SECRET, SERVICE, Obj, listed_in, name_of
from hamgr.kube.server_container import list_server_options
from hamgr.kube.services import is_headless
from hamgr.protect.workloads.known_images import MYSQL, identify_image
from hamgr.resources.adoption.pair_pod import find_server
from hamgr.resources.adoption.read_service import find_service_port, find_sql_port, list_read_resources
from hamgr.resources.adoption.resources import find_application
from hamgr.resources.adoption.workload import Workload

_USUAL_PORT = 3306
_MYSQL_IMAGE = re.compile(r"(.*/)?(mysql|percona)(-server)?([:@][^/]*)?")


@dataclass(frozen=True, slots=True)
class Address:
    service: str
    port: int


@dataclass(frozen=True, slots=True)
class Source:
    """server: its container. resource: a pair's id in the cluster file. reads: a pair's Service for reads.

    password: as a container's `env` and `envFrom`. claim: the spec of the dumps' claim, or else of the database's.
    """

    workload: Workload
    server: Obj
    resource: str
    sql_port: int
    writes: Address
    reads: Address | None
    user: str
    password: Obj
    claim: Obj

    @property
    def name(self) -> str:
        """The beginning of the objects' names."""
        return name_dumps(self.workload.name)

    @property
    def dumps_claim(self) -> str:
        return f"{self.name}-dumps"

    @property
    def is_pair(self) -> bool:
        return bool(self.resource)


def read_source(kube: Kube, file: ClusterFile | None, workload: Workload) -> Source:
    """file: the cluster file, if hamgr runs the workload's pods. Raises CommandError, KubeError."""
    primitive = find_application(file, workload) if file else None
    params = values_of(primitive) if primitive else {}
    spec = workload.template_with_claims["spec"]
    server = find_server(spec, params.get("container", ""))
    pairs = list_pairs(file) if file and primitive else ()
    pair = next((each for each in pairs if each.source == (workload.namespace, str(workload))), None)
    if file and pair:
        sql_port = find_sql_port(params)
        writes, reads = _find_addresses(kube, file, workload, pair.server, sql_port)
    else:
        _check_single(workload, server)
        sql_port = _find_port(server)
        # A Service may also select other pods, so one that leads only here comes first.
        services = [*workload.find_services(kube), *sorted(workload.list_selecting_services(kube), key=is_headless)]
        writes, reads = _choose_address(services, workload, sql_port), None
    if writes is None:
        text = f"no Service leads to port {sql_port} of {workload}. Create one"
        expose = f"kubectl expose {workload.arguments} --port={sql_port}"
        raise CommandError(f"{text}, as with `{expose}`" if workload.kind is DEPLOYMENT else text, Exit.NO_OBJECT)
    # An adopted server's account only monitors it.
    login = params if pair else {}
    return Source(
        workload=workload,
        server=server,
        resource=pair.server if pair else "",
        sql_port=sql_port,
        writes=writes,
        reads=reads,
        user=login.get("user") or "root",
        password=pass_password(_find_password(kube, workload, server, login), server),
        claim=_read_claim(kube, workload),
    )


def _check_single(workload: Workload, server: Obj) -> None:
    """An image with an unknown name may be the owner's own MariaDB. Raises CommandError."""
    engine = identify_image(server["image"]).engine
    if (engine is not None and engine.name != MYSQL) or _MYSQL_IMAGE.fullmatch(server["image"]):
        raise CommandError(f"{workload} runs {server['image']}, and these manifests are only for MariaDB")
    if workload.spec.get("replicas", 1) > 1:
        raise CommandError(f"{workload} has several replicas, and these manifests are for a single server or a pair")
    if not workload.claims:
        raise CommandError(f"{workload} writes to no claim, so it is no database that hamgr can protect")


def _find_port(server: Obj) -> int:
    if named := re.findall(r"--port[= ](\d{1,5})\b", " ".join(list_server_options(server))):
        return int(named[-1])
    ports = [int(each["containerPort"]) for each in listed_in(server, "ports")]
    return ports[0] if ports and _USUAL_PORT not in ports else _USUAL_PORT


def _find_addresses(
    kube: Kube, file: ClusterFile, workload: Workload, server: str, sql_port: int
) -> tuple[Address | None, Address | None]:
    """Return a pair's addresses for writes and for reads."""
    services = sorted(kube.list(SERVICE.collection(workload.namespace)).items, key=is_headless)
    routers = [each for each in primitives(file.to_cib()) if values_of(each).get("resource") == server]
    for_reads = {holdings_of(each).service for each in list_read_resources(file, server)}
    for_writes = {holdings_of(each).service for each in routers} - for_reads
    writes = _choose_address((each for each in services if name_of(each) in for_writes), workload, sql_port)
    return writes, _choose_address((each for each in services if name_of(each) in for_reads), workload, sql_port)


def _choose_address(services: Iterable[Obj], workload: Workload, sql_port: int) -> Address | None:
    for service in services:
        # A headless Service's name leads straight to the pod.
        port = sql_port if is_headless(service) else find_service_port([service], workload, sql_port)
        if port:
            return Address(name_of(service), port)
    return None


def _find_password(kube: Kube, workload: Workload, server: Obj, params: Mapping[str, str]) -> PasswordSource:
    if params.get("secret"):
        return PasswordSource(params["secret"], params.get("secret_key", "password"))
    find = find_root_password if (params.get("user") or "root") == "root" else find_user_password
    pod = {"spec": workload.template_with_claims["spec"] | {"containers": [server]}}
    read = partial(_read_key, kube, workload.namespace)
    password = find(pod, read)
    if not password and (why := explain_unknown_root(pod, read)):
        raise CommandError(why)
    return password


def _read_key(kube: Kube, namespace: str, source: PasswordSource) -> str:
    """Raises KeyError, KubeError."""
    if source.config_map:
        return str((kube.get(CONFIG_MAP.path(source.config_map, namespace)).get("data") or {})[source.key])
    encoded = (kube.get(SECRET.path(source.secret, namespace)).get("data") or {})[source.key]
    return base64.b64decode(encoded).decode(errors="replace")


def _read_claim(kube: Kube, workload: Workload) -> Obj:
    """An existing claim can neither shrink nor change its class, so applying the manifest again must keep both."""
    try:
        return dict(kube.get(PVC.path(f"{name_dumps(workload.name)}-dumps", workload.namespace))["spec"])
    except NotFound:
        spec = kube.get(PVC.path(workload.claims[0], workload.namespace))["spec"]
    # Without a class, the database's volume was made by hand, and only the default class can make another.
    storage_class = {"storageClassName": spec["storageClassName"]} if spec.get("storageClassName") else {}
    return {"accessModes": ["ReadWriteOnce"], "resources": spec["resources"], **storage_class}
