# A loss was excluded, although the waiting pod of a rollout had started beside a pod that was created after it.
seed: 20362
nodes: 3
fault: none
cases:
- kind: RollingUpdate
  order: restart at -1.0 s
  is_watched: true
  start_s: 12
order: drain at +1.8 s
twists:
- kill the leader 0.0 s after the detach
- kill the leader 0.0 s after the start
