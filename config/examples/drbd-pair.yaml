# MariaDB on DRBD behind a virtual IP (docs/modes/drbd.md). `make demo SET=drbd` runs it.
# Both nodes need drbd-pair.res, and `self-fencing: watchdog` in hamgrd.yaml.
cluster: sandbox
nodes: [n1, n2]

fencing:
  levels: [watchdog, manual]

defaults:
  operations: {timeout: 240s}

resources:
  - clone: drbd-set
    promotable: true
    meta: {clone-max: 2, notify: true}
    of:
      id: drbd
      agent: ocf:linbit:drbd
      params: {drbd_resource: r0, unfence_if_all_uptodate: true}
      operations:
        monitor: [{interval: 29s, role: Promoted}, {interval: 31s, role: Unpromoted}]
  - group: database
    members:
      - id: disk
        agent: ocf:heartbeat:Filesystem
        params: {device: /dev/drbd0, directory: /srv/database, fstype: ext4}
        operations: {monitor: {interval: 60s}}
      - id: vip
        agent: ocf:heartbeat:IPaddr2
        params: {ip: 192.0.2.50}
        operations: {monitor: {interval: 30s}}
      - id: mysql
        agent: ocf:heartbeat:mysql
        params: {binary: /usr/sbin/mariadbd, datadir: /srv/database, pid: /run/mysqld/mysqld.pid}
        operations: {monitor: {interval: 30s}}

constraints:
  - colocation: {resource: database, with: drbd-set, with-role: Promoted}
  - order: {first: drbd-set, first-action: promote, then: database, then-action: start}
