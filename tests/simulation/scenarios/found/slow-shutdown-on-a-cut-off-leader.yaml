# The move waits for a handover, its evidence, the server's shutdown, and the report of the unmount.
seed: 19310334
nodes: 3
fault: none
cases:
- kind: Recreate
  order: undo at -4.9 s
  is_variant: true
  is_watched: true
  stop_s: 20
order: replace a node at -0.9 s
is_cloud: true
has_attacher_pod: true
twists:
- drop packets to the other nodes for 110 s 0.0 s after the fault
