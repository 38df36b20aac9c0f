# A systemd service that runs on one node at a time. Run `systemctl disable reports` on each node first.
# hamgr overrides the unit's Restart= while it runs, so that it sees and counts each failure.
cluster: sandbox
nodes: [n1, n2]

fencing:
  levels: [manual]   # after a node is lost, the service waits for `hamgr fence --confirm NODE`

defaults:
  operations: {timeout: 100s}   # longer than systemd's own 90 s

resources:
  - id: reports
    agent: systemd:reports
    operations: {monitor: {interval: 2s}}
