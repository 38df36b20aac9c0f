# The peer that missed the leader is gone, and its successor has only just joined.
seed: 7001967
nodes: 2
fault: none
cases:
- kind: RollingUpdate
  is_watched: true
  start_s: 12
order: replace a node at +4.4 s
strikes_leader: false
twists:
- drop packets to the other nodes for 45 s 0.0 s after the fault
