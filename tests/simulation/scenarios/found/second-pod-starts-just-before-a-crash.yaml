# The node crashes before it has reported the second server, and returns with both pods.
seed: 5000520
nodes: 4
fault: crash
cases:
- kind: claim
  order: scale to 2 at -0.9 s
  is_watched: true
- kind: RollingUpdate
  order: restart at -1.1 s
strikes_leader: false
returns: during the detach
deletion: later
driver_errors: attach
second_fault: apiserver
is_crowded: true
is_cloud: true
twists:
- kill the leader 0.0 s after the detach
- begin maintenance 0.0 s after the fault
