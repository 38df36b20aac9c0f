# A node freezes without a hamgrd, and the only other hamgrd is replaced before it has reached that kubelet.
seed: 24554
nodes: 2
fault: freeze
cases:
- kind: claim
  order: start a backup at +4.0 s
  is_watched: true
  start_s: 12
order: upgrade hamgr at -1.1 s
strikes_leader: false
returns: after the failover
twists:
- replace the leader 3.6 s after the fault
- cut the pod's node 5.9 s after the recovery
