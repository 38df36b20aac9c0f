# hamgr does not dial a pod without a disk, so nothing shows that this one is out of reach.
seed: 7001154
nodes: 4
fault: none
cases:
- kind: claim
  order: delete the pod at +0.8 s
  stop_s: 3
strikes_leader: false
is_crowded: true
is_cloud: true
has_application: true
twists:
- kill the leader 2.8 s after the recovery
- replace the leader 3.0 s after the taint
- cut the node from the other nodes for 110 s 0.0 s after the fault
