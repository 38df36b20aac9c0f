# One database without a parked pod: its next pod is created only in a failover.
# mariadb-cluster.yaml keeps a parked pod on the node that would take over, and recovers seconds sooner.
cluster: sandbox
nodes: [n1, n2, n3]

resources:
  - group: database
    members:
      - {id: disk, agent: volume, params: {claim: mariadb-data}}
      - id: mariadb
        agent: mariadb
        params: {template_from: deployment/mariadb, claim: mariadb-data, park: false}
      - {id: clients, agent: service, params: {service: mariadb, resource: mariadb}}
