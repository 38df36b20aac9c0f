# /etc/drbd.d/r0.res on both nodes of drbd-pair.yaml (docs/modes/drbd.md).
resource r0 {
  device /dev/drbd0;
  disk /dev/vdb;
  meta-disk internal;
  net { protocol C; }
  disk { fencing resource-and-stonith; }
  handlers {
    fence-peer "PATH=/var/lib/hamgr-execd/bin:$PATH /usr/lib/drbd/crm-fence-peer.sh";
    unfence-peer "PATH=/var/lib/hamgr-execd/bin:$PATH /usr/lib/drbd/crm-unfence-peer.sh";
  }
  on n1 { address 198.51.100.11:7789; }
  on n2 { address 198.51.100.12:7789; }
}
