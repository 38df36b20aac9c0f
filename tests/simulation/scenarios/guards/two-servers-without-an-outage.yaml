# A rolling update starts the new pod beside the old one.
seed: 1
nodes: 3
fault: none
cases:
- kind: RollingUpdate
  order: restart at -5.0 s
  stop_s: 3
strikes_leader: false
is_crowded: true
