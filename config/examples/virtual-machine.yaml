# A libvirt guest on a shared disk. It restarts elsewhere after a host crash, and `hamgr move` migrates it live.
# Each node needs the guest's XML, with cache='none' or 'directsync' on the disk. Turn libvirt's autostart off.
# `make demo SET=vm` runs it.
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
  - id: guest
    agent: ocf:heartbeat:VirtualDomain
    params: {config: /etc/libvirt/guest.xml, hypervisor: "qemu:///system", remoteuri: "qemu+ssh://%n/system"}
    meta: {allow-migrate: true}
    operations: {monitor: {interval: 10s}}
