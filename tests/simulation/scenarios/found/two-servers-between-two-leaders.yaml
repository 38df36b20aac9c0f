# Two servers shared the disk while nobody led, and no event said so.
seed: 752133
nodes: 3
fault: killed hamgrd
cases:
- kind: claim
  order: restart at -1.4 s
  is_watched: true
- kind: StatefulSet
  has_probe: false
  is_watched: true
  stop_s: 20
is_crowded: true
has_application: true
