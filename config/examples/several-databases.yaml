# Three databases in one cluster, with colocation, anti-colocation and order.
# The Kubernetes objects are in mariadb-several.yaml.
cluster: sandbox
nodes: [n1, n2, n3]

resources:
  - group: orders
    members:
      - {id: orders-disk, agent: volume, params: {claim: orders}}
      - {id: orders-db, agent: mariadb, params: {template_from: deployment/orders}}
  - group: stock
    members:
      - {id: stock-disk, agent: volume, params: {claim: stock}}
      - {id: stock-db, agent: mariadb, params: {template_from: deployment/stock}}
  - group: reports
    members:
      - {id: reports-disk, agent: volume, params: {claim: reports}}
      - {id: reports-db, agent: mariadb, params: {template_from: deployment/reports}}

constraints:
  - location: {resource: orders, node: n1, score: 50}
  - colocation: {resource: stock, with: orders}                      # they talk a lot
  - colocation: {resource: reports, with: orders, score: -INFINITY}  # its queries are heavy: never on one node
  - order: {first: orders, then: stock}                              # stock reads orders when it starts
