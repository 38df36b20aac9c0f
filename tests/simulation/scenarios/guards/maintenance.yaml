# A server fails on a live node, where only the guard keeps hamgr from moving it.
seed: 1
nodes: 3
fault: read-only disk
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
twists:
- begin maintenance 0.0 s after the fault
