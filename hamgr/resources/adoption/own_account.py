"""The steps that give an existing pair hamgr's own account, and that drop it from a single database again."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from hamgr.clusterfile.edit import set_value
from hamgr.kube.errors import KubeError, NotFound
from hamgr.kube.objects import SECRET, Obj, is_terminating, labels_of, listed_in
from hamgr.kube.pods import address_of, is_ready, node_of
from hamgr.resources.adoption.disk_pod import DROP_ACCOUNT, make_diskless_pod, run_disk_pod
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import ClusterText, Leader
from hamgr.resources.adoption.pair import Pair
from hamgr.resources.adoption.pairing import LABEL_MADE_FOR, Pairing
from hamgr.resources.adoption.steps import Create, Delete, Do, Phase, Step, WriteFile, wait_until
from hamgr.resources.adoption.workload import AdoptionError
from hamgr.resources.executor.sets import OWN_ACCOUNT

_DROP = f"DROP USER IF EXISTS {OWN_ACCOUNT}"
_DROP_S = 90.0
# It reports as disk_pod.sh does. Errors 1045 and 1130 say that there is no such account.
_SCRIPT = f"""\
for attempt in 1 2 3 4 5 6 7 8 9 10; do
    if error=$(mariadb --no-defaults --host="$1" --port="$2" --user={OWN_ACCOUNT} --skip-ssl-verify-server-cert \\
        --connect-timeout=3 --execute='SET sql_log_bin = 0; {_DROP}' 2>&1) ||
        echo "$error" | grep -Eq '\\b(1045|1130)\\b'; then
        echo "hamgr-report member=0"
        exit 3
    fi
    sleep 2
done
echo "$error"
exit 1
"""


def add_keys(leader: Leader, before: ClusterText, pairing: Pairing) -> ClusterText:
    """Return the cluster file in which the pair has hamgr's own account."""
    text = before.text
    for name, value in pairing.key_params.items():
        text = set_value(text, pairing.server, ("params", name), value)
    return leader.check_file(text, "the cluster file with hamgr's own account")


def list_move_phases(pair: Pair, objects: Sequence[Create], before: ClusterText, after: ClusterText) -> list[Phase]:
    """The new parameters cause a rolling restart, during which the two instances cannot copy each other's data."""
    handover = pair.handover
    origin = f"replicate {handover.workload} -n {handover.workload.namespace} --own-account"
    whole = wait_until(handover, "the replica can take over", pair.find_uncopied)
    write: list[Step] = [whole, WriteFile(before.text, after.text, origin)] if after.text != before.text else []
    restarted = wait_until(handover, "both instances have restarted", partial(_find_old_instance, pair))
    return [
        Phase("Step 1 of 2: changing the cluster file", [*objects, *write]),
        Phase("Step 2 of 2: restarting the replica, switching over, restarting the other instance", [restarted, whole]),
    ]


def _find_old_instance(pair: Pair) -> str:
    def has_keys(pod: Obj) -> bool:
        sources = (
            each for volume in pod["spec"]["volumes"] for each in listed_in(volume.get("projected") or {}, "sources")
        )
        return any((each.get("secret") or {}).get("name") == pair.pairing.keys_name for each in sources)

    left = len(pair.pairing.claims) - sum(has_keys(pod) for pod in pair.list_instances() if is_ready(pod))
    return f"{left} of the instances to restart" if left > 0 else ""


def remove_account(single: Handover, pairing: Pairing) -> Iterator[Step]:
    """Once the single server runs, so that this adds no downtime. single: its workload has the kept claim."""
    try:
        secret = single.kube.get(SECRET.path(pairing.keys_name, single.workload.namespace))
    except NotFound:
        return
    if labels_of(secret).get(LABEL_MADE_FOR) == pairing.stem:
        yield Do(f"Wait until the server answers, and run there: {_DROP}", partial(_drop_account, single, pairing))
        yield Delete(SECRET, secret)


def _drop_account(single: Handover, pairing: Pairing) -> None:
    servers = (pod for pod in single.workload.list_pods(single.kube) if is_ready(pod) and not is_terminating(pod))
    try:
        if (server := next(servers, None)) is None:
            raise AdoptionError("the server does not run")
        run_disk_pod(replace(single, timeout_s=_DROP_S), _make_client_pod(single, pairing, server))
    except (AdoptionError, KubeError) as error:
        single.report(f"Warning: hamgr's account was not dropped: {error}. Run this on the server: {_DROP}")


def _make_client_pod(single: Handover, pairing: Pairing, server: Obj) -> Obj:
    """Return a pod with the server's image and without its disk. The command may not reach the pods' network."""
    port = pairing.kept.get("sql_port") or pairing.login.get("sql_port") or "3306"
    password = {"secretKeyRef": {"name": pairing.keys_name, "key": "password"}}
    client = {
        "command": ["sh", "-c", _SCRIPT, "hamgr-clean", address_of(server), port],
        "env": [{"name": "MYSQL_PWD", "valueFrom": password}],
    }
    pod = make_diskless_pod(single.workload, pairing.kept.get("container", ""), DROP_ACCOUNT, client)
    pod["spec"]["nodeName"] = node_of(server)  # Kubernetes may still count a node that has just been lost as ready
    return pod
