# The leader's dial of a pod on its own node ended an outage that went on.
seed: 1000291
nodes: 3
fault: none
cases:
- kind: StatefulSet
  has_probe: false
  order: replace the manifest at -0.7 s
  start_s: 2
  stop_s: 20
is_crowded: true
twists:
- kill the leader 1.4 s after the attach
- drop packets to the other nodes for 30 s 0.0 s after the fault
