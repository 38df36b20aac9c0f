# The node was back, and hamgr stopped its server because its kubelet had not renewed its Lease yet.
seed: 752335
nodes: 3
fault: freeze
cases:
- kind: claim
  has_probe: false
  stop_s: 3
strikes_leader: false
returns: during the detach
is_crowded: true
is_cloud: true
twists:
- cut off most nodes 0.3 s after the fault
