# Kubernetes marked the node NotReady 42 s after its crash, and the outage was "at most" from that mark.
seed: 21870
nodes: 2
fault: second crash
cases:
- kind: Recreate
  is_watched: true
  stop_s: 20
order: replace a node at -4.8 s
strikes_leader: false
returns: after the failover
is_cloud: true
has_application: true
twists:
- lose answers 0.1 s after the taint
- replace the leader 1.8 s after the taint
