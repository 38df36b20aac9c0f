# Only the pods' times show the overlap, and the node's clock dates them all.
seed: 37001291
nodes: 2
fault: second crash
cases:
- kind: claim
  order: restart at +4.7 s
- kind: claim
  start_s: 2
strikes_leader: false
returns: after the failover
has_attacher_pod: true
twists:
- step every clock by 20 s 2.3 s after the deletion
