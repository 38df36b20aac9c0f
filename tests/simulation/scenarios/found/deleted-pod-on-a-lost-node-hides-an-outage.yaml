# While the old pod of a workload without a disk lingered on a lost node, an outage of its replacement was not recorded.
seed: 20281
nodes: 3
fault: second crash
cases:
- kind: claim
  order: scale to 0 at -4.8 s
  stop_s: 20
order: replace a node at -4.8 s
strikes_leader: false
returns: after the failover
has_application: true
twists:
- cut the pod's node 0.1 s after the deletion
- replace the leader 0.1 s after the deletion
- delay watches 4.0 s after the fault
