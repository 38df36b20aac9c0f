# The only peer is new, so it has not yet said that it misses the leader.
seed: 7001227
nodes: 2
fault: none
cases:
- kind: claim
  is_variant: true
order: upgrade hamgr at +2.1 s
closed_ports: recently
twists:
- replace the leader 1.5 s after the detach
- drop packets to the other nodes for 70 s 0.0 s after the fault
