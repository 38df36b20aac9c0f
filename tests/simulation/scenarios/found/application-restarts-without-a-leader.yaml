# The outage of a workload without a disk was not recorded, because its node rebooted while nobody led.
seed: 20059
nodes: 2
fault: second crash
cases:
- kind: StatefulSet
  is_variant: true
  is_watched: true
order: drain at -1.4 s
returns: after the failover
has_application: true
