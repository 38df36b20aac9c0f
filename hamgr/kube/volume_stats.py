"""Reads how full each claim is from a kubelet's summary. Kubelets 1.34.0 and 1.34.1 lack it in their metrics.

Most kubelets sign their own certificate, so it cannot be verified. They therefore never get hamgrd's token, but a
short-lived one of an account that may read only these statistics.
"""

import socket
import ssl
import threading
from contextlib import closing, suppress
from http.client import HTTPException, HTTPSConnection
from typing import NamedTuple

from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Obj, listed_in
from hamgr.kube.volumes import Claim
from hamgr.nesting import load_json

ACCOUNT = "hamgrd-disk-usage"
TOKEN_S = 600  # the shortest life that Kubernetes grants

_CONNECT_S, _ANSWER_S = 2.0, 10.0
_MAX_BYTES = 32 << 20  # a busy kubelet sends about 1 MiB


class Usage(NamedTuple):
    """A file system's bytes and inodes. inodes: 0 if it has no fixed number of them."""

    capacity: int
    available: int
    inodes: int = 0
    inodes_free: int = 0


class KubeletError(Exception):
    """The text completes "the kubelet of NODE ..."."""


class KubeletRefusal(KubeletError):
    """The account lacks its right."""


def request_token(kube: Kube, namespace: str) -> str:
    """Return a token of `ACCOUNT`. Raises KubeError."""
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": TOKEN_S}}
    return str(kube.post(f"/api/v1/namespaces/{namespace}/serviceaccounts/{ACCOUNT}/token", body)["status"]["token"])


def read_usage(address: str, port: int, token: str) -> dict[Claim, Usage]:
    """Return the usage of each claim that this kubelet reports. Raises KubeletError."""
    try:
        return parse_usage(_download_summary(address, port, token))
    except (OSError, HTTPException) as error:
        raise KubeletError(f"does not answer hamgrd on TCP port {port}") from error
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise KubeletError("sends a summary that hamgrd cannot read") from error


def parse_usage(summary: bytes) -> dict[Claim, Usage]:
    """Of a claim that several pods have mounted, the newest figure counts."""
    volumes = (each for pod in listed_in(load_json(summary), "pods") for each in listed_in(pod, "volume"))
    found = {}
    for volume in sorted(filter(_has_file_system, volumes), key=lambda each: each.get("time") or ""):
        inodes = volume.get("inodes", 0) if "inodesFree" in volume else 0
        figures = volume["capacityBytes"], volume["availableBytes"], inodes, volume.get("inodesFree", 0)
        found[volume["pvcRef"]["namespace"], volume["pvcRef"]["name"]] = Usage(*map(_read_count, figures))
    return found


def _has_file_system(volume: Obj) -> bool:
    """A raw block volume has a capacity, and reports zero for all else."""
    if "pvcRef" not in volume or not volume.get("capacityBytes") or "availableBytes" not in volume:
        return False
    return any(volume.get(name) for name in ("availableBytes", "usedBytes", "inodes"))


def _read_count(value: object) -> int:
    if not isinstance(value, int) or not 0 <= value < 1 << 64:
        raise ValueError("no count of bytes or inodes")
    return value


def _download_summary(address: str, port: int, token: str) -> bytes:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with closing(HTTPSConnection(address, port, timeout=_CONNECT_S, context=context)) as connection:
        connection.connect()
        connection.sock.settimeout(_ANSWER_S)
        # A timeout counts for each packet, so it would not end an answer that trickles.
        deadline = threading.Timer(_ANSWER_S, _cut, (connection.sock,))
        deadline.daemon = True
        deadline.start()
        try:
            connection.request("GET", "/stats/summary", headers={"Authorization": f"Bearer {token}"})
            with connection.getresponse() as answer:
                if answer.status == 403:
                    raise KubeletRefusal(f"refuses the ServiceAccount {ACCOUNT}, which needs to get nodes/stats")
                if answer.status != 200:
                    raise KubeletError(f"answers {answer.status} to the ServiceAccount {ACCOUNT}")
                return answer.read(_MAX_BYTES)
        finally:
            deadline.cancel()


def _cut(connection: socket.socket) -> None:
    with suppress(OSError):  # it has just been closed
        connection.shutdown(socket.SHUT_RDWR)
