# The Event of the scheduler is dated eight hours after the kubelet's errors.
seed: 7001539
nodes: 3
fault: bad spare
cases:
- kind: claim
  is_variant: true
  is_watched: true
  start_s: 12
strikes_leader: false
is_cloud: true
has_application: true
has_attacher_pod: true
twists:
- step the leader's clock by -28800 s 0.3 s after the deletion
