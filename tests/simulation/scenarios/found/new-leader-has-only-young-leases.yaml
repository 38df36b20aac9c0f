# A new daemon has never heard two nodes that are cut off, and they return before their Leases are old.
seed: 752427
nodes: 3
fault: partition
cases:
- kind: StatefulSet
  is_variant: true
  is_watched: true
  start_s: 12
strikes_leader: false
returns: at the verdict
twists:
- lose answers 0.0 s after the start
- kill the leader 4.3 s after the fault
- cut off most nodes 0.0 s after the fault
