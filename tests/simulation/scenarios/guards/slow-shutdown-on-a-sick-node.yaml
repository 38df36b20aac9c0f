# The server needs 20 s of its grace period.
seed: 1
nodes: 3
fault: pod network
cases:
- kind: Recreate
  is_watched: true
  stop_s: 20
strikes_leader: false
