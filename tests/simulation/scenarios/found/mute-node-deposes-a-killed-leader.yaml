# The killed hamgrd returns at once, and has not yet said that it misses the new leader.
seed: 7001851
nodes: 2
fault: none
cases:
- kind: claim
  has_probe: false
  is_variant: true
  is_watched: true
  start_s: 2
  stop_s: 3
strikes_leader: false
has_attacher_pod: true
twists:
- delay watches 0.5 s after the taint
- replace the leader 0.1 s after the recovery
- kill the leader 3.4 s after the fault
- drop packets to the other nodes for 15 s 0.0 s after the fault
