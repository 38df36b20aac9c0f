"""Fails over protected workloads, and reports their outages. Kubernetes keeps running their pods.

One failover, after node n1 has crashed with the database:

1. The leader declares n1 lost. `holders.py` finds a protected disk there, and `failovers.py` opens a `Failover`.
2. In each round, `facts.py` gathers what Kubernetes shows, and `steps.py` chooses the next step from that alone.
3. If `_permission.py` has no objection, the fencer taints n1, deletes the pod and has the disk detached.
4. Kubernetes places a new pod on n2. `disk_mover.py` only shortens its pauses in attaching the disk there.
5. `pod_dials.py` connects to the new server until it answers, which may take a long crash recovery.
6. `taints.py` opens n1 again once it is back and has unmounted the disk.

A pod can also stop serving on a live node. `service_watch.py` notices that, `symptoms.py` diagnoses it, and `moves.py`
orders a fence in the few cases in which another node would help.

Reports are kept apart from all that. `outages.py` enters what is seen into each claim's ledger (`_ledgers.py`): when it
was served (`_spans.py`), and which pods may still write to it (`_writers.py`). Pure functions in those two files derive
an outage's length and the verdict on its data. `journal.py` puts the results into the events, which the incident, the
alerts and the metrics only word.
"""
