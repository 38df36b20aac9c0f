# An outage was said to end, at the latest, when the pod had turned Ready. Its node was cut off then.
seed: 20398
nodes: 3
fault: crash
cases:
- kind: Recreate
  order: restart at -5.3 s
  is_variant: true
  start_s: 2
  stop_s: 3
returns: after the failover
is_cloud: true
twists:
- cut the pod's node 0.1 s after the start
