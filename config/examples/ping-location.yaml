# A virtual IP that runs only on a node that reaches the gateway.
# It needs the packages resource-agents, pacemaker-resource-agents and iputils-ping.
cluster: sandbox
nodes: [n1, n2]

fencing:
  levels: [node, manual]
  devices:
    - {id: ipmi-n1, agent: fence_ipmilan, nodes: [n1], params-from: "file:/etc/hamgr/ipmi-n1"}
    - {id: ipmi-n2, agent: fence_ipmilan, nodes: [n2], params-from: "file:/etc/hamgr/ipmi-n2"}

defaults:
  operations: {timeout: 60s}

resources:
  - clone: connectivity
    of:
      id: ping   # sets the node attribute pingd to the number of hosts that answer
      agent: ocf:pacemaker:ping
      params: {host_list: 192.0.2.1, dampen: 5s, attempts: 2, timeout: 1}
      operations: {monitor: {interval: 3s}}
  - id: vip
    agent: ocf:heartbeat:IPaddr2
    params: {ip: 192.0.2.50}
    operations: {monitor: {interval: 10s}}

constraints:
  - location:
      resource: vip
      rules: [{rule: not_defined pingd or pingd lt 1, score: -INFINITY}]
