"""Fails over protected workloads, and reports their outages. Kubernetes keeps running their pods.

One failover, after node n1 has crashed with the database. The files are in `failover/` unless a folder is named.

1. The leader declares n1 lost. `holders.py` finds a protected disk there, and `failovers.py` opens a `Failover`.
2. In each round, `outage_check.py` decides whether the database is down, and `facts.py` gathers what Kubernetes shows.
   `steps.py` chooses the next step from that alone, and `outage_record.py` stores it for the next leader.
3. If `permission.py` has no objection, the fencer taints n1, deletes the pod and has the disk detached.
4. Kubernetes places a new pod on n2. `disk_mover.py` only shortens its pauses in attaching the disk there.
5. `watch/pod_dials.py` connects to the new server until it answers, which may take a long crash recovery.
6. `taints.py` opens n1 again once it is back and has unmounted the disk.

A pod can also stop serving on a live node. `watch/service_watch.py` notices that, `sick/symptoms.py` diagnoses it, and
`moves.py` orders a fence in the few cases in which another node would help.

The reports only read. The failovers send the messages of `news.py` to `reports/reporter.py`, and get no answer. In
`reports/`, `outages.py` enters them into each claim's ledger (`ledgers.py`): when it was served (`spans.py`), and which
pods may still write to it (`writers.py`). Pure functions in those two files derive an outage's length and the verdict
on its data. `journal.py` puts the results into the events, which the incident, the alerts and the metrics only word.

Imports point downwards: `protection.py`, `reports/`, `failover/`, `watch/` and `upkeep/`, `sick/`, `sightings.py`,
`workloads/`.
"""
