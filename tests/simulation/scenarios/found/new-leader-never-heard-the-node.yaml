# The leader is replaced just after a crash, and its successor sees the dead node's member lease end.
seed: 23872
nodes: 2
fault: crash
cases:
- kind: claim
  is_variant: true
  is_watched: true
- kind: Recreate
  is_variant: true
  start_s: 2
strikes_leader: false
returns: after the failover
is_cloud: true
twists:
- replace the leader 2.1 s after the fault
- cut the pod's node 0.0 s after the deletion
