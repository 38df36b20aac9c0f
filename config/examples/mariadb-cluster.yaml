# What hamgr keeps running: the MariaDB of mariadb.yaml on one node at a time.
#   kubectl apply -f config/examples/mariadb.yaml     # after you have created its Secret
#   hamgr verify config/examples/mariadb-cluster.yaml
#   hamgr apply -f config/examples/mariadb-cluster.yaml
cluster: sandbox          # the name in hamgrd's settings
namespace: default        # where the claim, the Secret, the Deployment and the Service are
nodes: [n1, n2, n3]       # names of Kubernetes nodes, each with a hamgrd

fencing:
  levels: [volume]        # fence by detaching the old writer's disk at the storage
  # drivers: [disk.csi.example.com]   # a CSI driver that detaches at the storage and is not on hamgr's list yet

resources:
  - group: database       # together on one node; started in this order, stopped in the opposite one
    members:
      - id: disk
        agent: volume
        params: {claim: mariadb-data}
      - id: mariadb
        agent: mariadb
        params:
          template_from: deployment/mariadb   # scaled to 0: hamgr runs its pod
          claim: mariadb-data
        operations:
          monitor: {interval: 5s, timeout: 10s}
      - id: clients
        agent: service
        params: {service: mariadb, resource: mariadb}

constraints:
  - location: {resource: database, node: n1, score: 50}   # a preference; see resource-stickiness
