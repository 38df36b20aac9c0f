# MariaDB on a shared disk behind a virtual IP, without Kubernetes (docs/modes/local-resources.md).
# `make demo SET=classic` runs it with the sandbox's disk, address and power switch.
cluster: sandbox
nodes: [n1, n2]

fencing:
  levels: [node, manual]
  devices:
    - {id: ipmi-n1, agent: fence_ipmilan, nodes: [n1], params-from: "file:/etc/hamgr/ipmi-n1"}
    - {id: ipmi-n2, agent: fence_ipmilan, nodes: [n2], params-from: "file:/etc/hamgr/ipmi-n2"}

defaults:
  operations: {timeout: 120s}

resources:
  - group: database
    members:
      - id: disk
        agent: ocf:heartbeat:Filesystem
        params: {device: /dev/disk/by-label/database, directory: /srv/database, fstype: ext4}
        operations: {monitor: {interval: 20s, timeout: 40s}}
      - id: vip
        agent: ocf:heartbeat:IPaddr2
        params: {ip: 192.0.2.50}
        operations: {monitor: {interval: 5s, timeout: 20s}}
      - id: mysql
        agent: ocf:heartbeat:mysql
        params: {binary: /usr/sbin/mariadbd, datadir: /srv/database, pid: /run/mysqld/mysqld.pid}
        operations: {monitor: {interval: 2s, timeout: 30s}}
