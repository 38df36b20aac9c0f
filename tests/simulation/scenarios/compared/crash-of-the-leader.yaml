seed: 3002
nodes: 3
fault: crash
cases:
- kind: RollingUpdate
returns: after the failover
