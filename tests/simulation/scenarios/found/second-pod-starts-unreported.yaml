# A second pod started beside the server, and the node froze before it could report that. The data were called intact.
seed: 22807
nodes: 2
fault: freeze
cases:
- kind: RollingUpdate
  order: replace the manifest at -1.3 s
  is_watched: true
  start_s: 2
  stop_s: 3
strikes_leader: false
returns: after the failover
is_crowded: true
twists:
- replace the leader 0.5 s after the start
- lose answers 3.3 s after the attach
