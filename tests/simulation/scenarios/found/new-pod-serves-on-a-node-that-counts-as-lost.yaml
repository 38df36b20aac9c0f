# Its service was counted as part of the outage.
seed: 1000411
nodes: 3
fault: shutdown
cases:
- kind: Recreate
  order: scale to 0 at -4.7 s
  stop_s: 20
returns: during the detach
twists:
- cut the pod's node 1.0 s after the deletion
- step the node's clock by -20 s 5.0 s after the fault
