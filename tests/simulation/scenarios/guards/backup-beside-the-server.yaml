# A Job's pod on the dead node mounts the claim, and hamgr must not delete it.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
  order: start a backup at -4.5 s
  is_variant: true
strikes_leader: false
returns: after the failover
