# PostgreSQL with synchronous replication, by pgsqlms from the package resource-agents-paf.
# With three nodes, commits continue after one is lost. Each node's postgresql.conf needs:
#   synchronous_standby_names = 'ANY 1 (*)'
#   primary_conninfo = 'host=192.0.2.50 application_name=NODE'
# Its pg_hba.conf must reject replication from the node itself and from the virtual IP.
# Rebuild a crashed primary with pg_rewind or pg_basebackup before its node rejoins: the agent does not.
cluster: sandbox
nodes: [n1, n2, n3]

fencing:
  levels: [node, manual]
  devices:
    - {id: ipmi-n1, agent: fence_ipmilan, nodes: [n1], params-from: "file:/etc/hamgr/ipmi-n1"}
    - {id: ipmi-n2, agent: fence_ipmilan, nodes: [n2], params-from: "file:/etc/hamgr/ipmi-n2"}
    - {id: ipmi-n3, agent: fence_ipmilan, nodes: [n3], params-from: "file:/etc/hamgr/ipmi-n3"}

defaults:
  operations: {timeout: 120s}

resources:
  - clone: postgres-set
    promotable: true
    meta: {notify: true}
    of:
      id: postgres
      agent: ocf:heartbeat:pgsqlms
      params: {bindir: /usr/lib/postgresql/15/bin, pgdata: /srv/postgres}
      operations:
        monitor: [{interval: 15s, role: Promoted}, {interval: 16s, role: Unpromoted}]
  - id: vip
    agent: ocf:heartbeat:IPaddr2
    params: {ip: 192.0.2.50}
    operations: {monitor: {interval: 10s}}

constraints:
  - colocation: {resource: vip, with: postgres-set, with-role: Promoted}
  - order: {first: postgres-set, first-action: promote, then: vip, then-action: start, symmetrical: false}
  # The address stays during a demotion, so that the replicas receive the last records.
  - order: {first: postgres-set, first-action: demote, then: vip, then-action: stop, symmetrical: false}
