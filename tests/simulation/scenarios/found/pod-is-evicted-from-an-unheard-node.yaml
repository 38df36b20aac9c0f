# An outage was dated by an eviction, although the new leader had never heard the pod's node.
seed: 801112
nodes: 2
fault: partition
cases:
- kind: claim
- kind: StatefulSet
  has_probe: false
  order: scale to 0 at -5.5 s
  is_watched: true
  start_s: 2
  stop_s: 3
order: drain at +3.4 s
strikes_leader: false
returns: after the failover
is_cloud: true
has_application: true
twists:
- delay statuses 5.5 s after the start
- replace the leader 0.0 s after the fault
- start a second pod 3.0 s after the start
