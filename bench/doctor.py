"""The time and the API requests of `kubectl hamgr doctor` for many unprotected workloads, on a real API server.

python bench/doctor.py [--workloads 100] [--runs 3]

A relay counts the command's requests, and delays each as a distant API server would. After the install, the leader
sends the dry runs from inside the cluster, and the relay does not see those. Exit code 1: a workload got no yes.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from statistics import median

from cloud_cluster import wait_for
from fake_load import CONTROLLER_ARGS, FakeLoad
from hamgr_sandbox.chart import install_chart, run_plugin
from hamgr_sandbox.cluster import Sandbox
from hamgr_sandbox.layout import REAL, Options

from hamgr.kube.objects import PVC

sys.path.append(str(Path(__file__).parents[1] / "tests"))
from fixtures.slow_api import SlowApi, Trouble


def has_bound_all(sandbox: Sandbox) -> bool:
    """Kubernetes calls a claim Lost for some seconds if it sees it before its volume."""
    time.sleep(2)
    return all(each["status"]["phase"] == "Bound" for each in sandbox.request("get", PVC.collection())["items"])


def measure(sandbox: Sandbox, when: str, options: argparse.Namespace) -> None:
    with closing(SlowApi(sandbox.record.api, sandbox.layout.tls)) as relay:
        config = sandbox.kubeconfig.with_name("kubeconfig-relay")
        config.write_text(sandbox.kubeconfig.read_text().replace(sandbox.record.api, f"https://{relay.address}"))
        for delay_ms in (0, 100):
            relay.trouble, times = Trouble(delay_s=delay_ms / 1000), []
            for _ in range(options.runs):
                relay.requests.clear()
                began = time.monotonic()
                report = run_plugin(sandbox, "doctor", "--output=json", f"--kubeconfig={config}", check=False)
                times.append(time.monotonic() - began)
                verdicts = json.JSONDecoder().raw_decode(report)[0]["candidates"].values()
                if (others := [each for each in verdicts if each["answer"] != "yes"]) or len(
                    verdicts
                ) != options.workloads:
                    sys.exit(f"doctor: {len(verdicts)} verdicts, of which {len(others)} are not yes: {others[:1]}")
            spent = f"median {median(times):.1f} s, at most {max(times):.1f} s, {len(relay.requests)} requests"
            print(f"{when}, {delay_ms} ms away: {spent}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workloads", type=int, default=100)
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        settings = Options(nodes=2, hamgrd=False, kubernetes=REAL, controllers_args=CONTROLLER_ARGS)
        sandbox, values = Sandbox(Path(directory, "sandbox"), settings), Path(directory, "values.yaml")
        try:
            sandbox.up()
            with FakeLoad(sandbox) as load:
                load.add_nodes(20)
                time.sleep(3)  # pods on a node that the controllers have not seen yet are collected as orphans
                load.add_pods(500)
                load.add_databases(range(options.workloads), labels={})
                wait_for(lambda: has_bound_all(sandbox), "bound claims")
                values.write_text(run_plugin(sandbox, "doctor", "--values"))
                measure(sandbox, "before the install", options)
                # The fake nodes would never start a DaemonSet's pods.
                install_chart(sandbox, f"--values={values}", "--set=resetConnections=false", "--wait")
                measure(sandbox, "after the install", options)
        finally:
            sandbox.down()


if __name__ == "__main__":
    main()
