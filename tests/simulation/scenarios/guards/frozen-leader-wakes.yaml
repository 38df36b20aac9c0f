# The leader freezes just before the deletion, and wakes after another has finished the fence.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
twists:
- freeze the leader 0.1 s after the taint
