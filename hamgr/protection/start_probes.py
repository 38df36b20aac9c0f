"""How long a container's probes let its server start, and the change that gives it an hour.

Every failover ends in a crash recovery, which begins again after each kill. A restore that is killed leaves a directory
that the next start takes for complete.
"""

from __future__ import annotations

import re
from math import ceil, inf

from hamgr.kube.objects import Obj
from hamgr.protection.known_images import MYSQL, POSTGRES, identify_image
from hamgr.protection.write_probe import remove_write_step

SHORT_START_S, LONG_START_S = 600, 3600
_PERIOD_S = 2  # clients wait for a startup probe
_TESTS = ("exec", "tcpSocket", "httpGet", "grpc")
_OVER_TCP = {
    # MySQL's clients take `localhost` for the Unix socket.
    MYSQL: re.compile(r"""(?<![\w-])(-h ?|--host[= ])["']?(?!localhost)[\w$]|--protocol[= ](?i:tcp)|--connect(?!\S)"""),
    POSTGRES: re.compile(r"""(?<![\w-])(-h ?|--host[= ]|host=|PGHOST=)["']?[\w$]|postgres(ql)?://\w"""),
}


def measure_start_limit(container: Obj) -> tuple[float, str]:
    """Return after how many seconds the kubelet may kill a server that is still starting, and for which probe."""
    limits = [(inf, "")]
    startup, liveness = container.get("startupProbe"), remove_write_step(container.get("livenessProbe"))
    if startup:
        limits.append((_measure_failing_s(startup), "startupProbe"))
    if liveness and not startup:
        limits.append((_measure_failing_s(liveness), "livenessProbe"))
    elif liveness and startup and _may_pass_early(container):
        limits.append((_measure_failing_s(liveness, startup.get("initialDelaySeconds", 0)), "livenessProbe"))
    return min(limits)


def extend_start(container: Obj) -> Obj:
    """Return the change to the container's probes. It lowers no number, and changes no probe's test."""
    startup, liveness = container.get("startupProbe"), remove_write_step(container.get("livenessProbe"))
    if not startup:
        if not liveness:
            return {}
        kept = {key: liveness[key] for key in (*_TESTS, "timeoutSeconds") if key in liveness}
        return {"startupProbe": kept | {"periodSeconds": _PERIOD_S, "failureThreshold": LONG_START_S // _PERIOD_S + 1}}
    change: Obj = {}
    if _measure_failing_s(startup) < LONG_START_S:
        periods = ceil(LONG_START_S / startup.get("periodSeconds", 10))
        change["startupProbe"] = {"failureThreshold": periods + 1}
    if liveness and _may_pass_early(container) and _measure_failing_s(liveness) < LONG_START_S:
        change["livenessProbe"] = {"initialDelaySeconds": LONG_START_S}
    return change


def _measure_failing_s(probe: Obj, least_delay_s: int = 0) -> int:
    """Return the earliest time of the failure on which the kubelet acts. Delays count from the container's start."""
    delay_s = max(probe.get("initialDelaySeconds", 0), least_delay_s)
    return int(delay_s + probe.get("periodSeconds", 10) * (probe.get("failureThreshold", 3) - 1))


def _may_pass_early(container: Obj) -> bool:
    """Return whether the startup probe can pass while the liveness probe still fails.

    An image's entry point loads a dump or upgrades the data with a temporary server, which has only a Unix socket.
    """
    image = identify_image(container.get("image", ""))
    over_tcp = _OVER_TCP.get(image.engine)
    if over_tcp is None:
        return False
    if image.rows[0].is_bitnami:  # its temporary server also listens on the loopback address
        return "exec" in container["startupProbe"] and "exec" not in container["livenessProbe"]

    def needs_port(probe: Obj) -> bool:
        return "exec" not in probe or bool(over_tcp.search(" ".join(probe["exec"].get("command") or ())))

    return needs_port(container["livenessProbe"]) and not needs_port(container["startupProbe"])
