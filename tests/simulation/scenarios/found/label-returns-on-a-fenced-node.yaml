# The node is fenced without a wait, since it has no protected disk. Then the label returns.
seed: 5000071
nodes: 2
fault: none
cases:
- kind: StatefulSet
  order: replace the manifest at +0.6 s
  is_variant: true
  is_watched: true
  stop_s: 20
is_cloud: true
has_application: true
twists:
- stall the agents for 45 s 0.0 s after the fault
- freeze the servers for 45 s 0.0 s after the fault
