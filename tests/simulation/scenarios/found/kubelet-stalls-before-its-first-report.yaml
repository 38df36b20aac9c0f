# The server greets, but its pod never becomes Ready, so it serves no client.
seed: 2100103
nodes: 3
fault: none
cases:
- kind: StatefulSet
  order: replace the manifest at -5.0 s
  stop_s: 3
strikes_leader: false
twists:
- stall the agents for 70 s 0.0 s after the fault
- hang the disks for 70 s 0.0 s after the fault
