# A virtual IP in front of a MariaDB pod, for clusters without a load balancer (docs/modes/local-resources.md).
# Each node runs hamgr-execd and allows ocf:heartbeat:IPaddr2. The pod must listen on its node:
#   kubectl apply -f config/examples/mariadb.yaml     # after you have created its Secret
#   kubectl patch deployment mariadb -p '{"spec": {"template": {"spec": {"hostNetwork": true}}}}'
cluster: sandbox
nodes: [n1, n2, n3]

fencing:
  levels: [volume]

resources:
  - group: database
    members:
      - id: disk
        agent: volume
        params: {claim: mariadb-data}
      - id: mariadb
        agent: mariadb
        params: {template_from: deployment/mariadb, claim: mariadb-data}
      - id: vip
        agent: ocf:heartbeat:IPaddr2
        params:
          ip: 192.0.2.50
          hamgr_max_overlap: 10s   # a fenced node may keep the address this long; omit it with a power fence
        operations: {monitor: {interval: 5s}}
