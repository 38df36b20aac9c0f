# A hamgrd whose partition has just ended declares the other node lost, whose hamgrd restarts at that moment.
# No server is stopped, but the status says for about 8 s that a working one is down.
seed: 753081
nodes: 2
fault: partition
cases:
- kind: StatefulSet
  order: replace the manifest at +4.5 s
  is_variant: true
  start_s: 12
returns: after a pause
twists:
- replace the leader 0.1 s after the detach
- kill the leader 4.2 s after the detach
- replace the leader 1.0 s after the start
