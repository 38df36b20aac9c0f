# Two servers run when the cut begins, and one of them outlasts it. hamgr cannot know of that outage.
seed: 7001004
nodes: 2
fault: none
cases:
- kind: claim
  has_probe: false
  order: replace the manifest at -1.0 s
  is_watched: true
  start_s: 2
strikes_leader: false
is_crowded: true
has_application: true
has_attacher_pod: true
twists:
- kill the leader 0.1 s after the detach
- drop packets from the other nodes for 8 s 0.0 s after the fault
