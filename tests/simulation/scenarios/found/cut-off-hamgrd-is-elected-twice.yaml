# It handed over only the first time, so nobody moved its database.
seed: 1000404
nodes: 3
fault: none
cases:
- kind: Recreate
  order: bad image at +3.8 s
  stop_s: 20
order: replace a node at +3.8 s
twists:
- force-delete the pod 0.2 s after the start
- replace the leader 1.0 s after the detach
- kill the leader 1.9 s after the start
- drop packets from the other nodes for 110 s 0.0 s after the fault
