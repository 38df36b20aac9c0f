#!/bin/bash
# Runs libvirtd on a sandbox node. $1 is a directory that all nodes share.
set -eu
read -r address _ < <(hostname -I)

# In place of ssh, root reaches another node's libvirtd through its socket in /run/peers/NODE.
install -d -m 700 "$1"
mount --mkdir --bind "$1" /run/peers
rm -rf "/run/peers/$HOSTNAME"
mkdir "/run/peers/$HOSTNAME"
mount --mkdir --bind "/run/peers/$HOSTNAME" /run/libvirt

append_privately() {
    { cat "/etc/$1"; echo "$2"; } >"/run/$1"
    mount --bind "/run/$1" "/etc/$1"
}
append_privately hosts "$address $HOSTNAME"
# libvirt looks its default user up even when told to use another.
append_privately passwd libvirt-qemu:x:64055:64055::/nonexistent:/bin/false
append_privately group libvirt-qemu:x:64055:

cp "$(dirname "$0")/guest.xml" /etc/libvirt
cat >/etc/libvirt/libvirtd.conf <<END
host_uuid = "$(cat /proc/sys/kernel/random/uuid)"
auth_unix_rw = "none"
unix_sock_rw_perms = "0700"
END
cat >/etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
dynamic_ownership = 0
security_driver = "none"
namespaces = []
stdio_handler = "file"
migration_host = "$address"
END

# The control groups belong to the machine, so libvirtd must not see them.
exec unshare --mount sh -c 'umount --lazy /sys/fs/cgroup; exec libvirtd'
