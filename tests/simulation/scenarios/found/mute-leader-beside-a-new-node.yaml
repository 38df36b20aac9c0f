# The leader's only peer has just joined, and says nothing of the leader yet.
seed: 7001380
nodes: 2
fault: none
cases:
- kind: Recreate
  has_probe: false
  is_watched: true
  start_s: 12
  stop_s: 3
order: replace a node at +4.0 s
strikes_leader: false
is_cloud: true
twists:
- lose answers 0.0 s after the taint
- delay watches 3.9 s after the deletion
- drop packets to the other nodes for 15 s 0.0 s after the fault
