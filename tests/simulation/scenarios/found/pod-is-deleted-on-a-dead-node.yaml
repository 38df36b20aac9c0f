# The outage was "at most" from the deletion of a pod, although its node had crashed before.
seed: 22781
nodes: 3
fault: crash
cases:
- kind: Recreate
  order: delete the pod at +3.4 s
  is_watched: true
  stop_s: 20
order: upgrade hamgr at +4.1 s
returns: after the failover
is_cloud: true
twists:
- delay watches 1.4 s after the fault
