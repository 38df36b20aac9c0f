#!/usr/bin/env bash
# image.sh DIRECTORY PYTHON, from the top of a checkout: builds the guests' vmlinux, initrd, root.img and data.img.
# Debian is installed once, from $MIRROR or the default mirror. hamgr is installed anew each time.
set -euo pipefail
out=$1 python=$2
root=$out/debian.tree # setuptools does not search a directory with a dot for packages
interpreter=$(realpath "$python") # the guests get a copy: Debian 12's own is too old
site=/opt/hamgr/lib/${interpreter##*/}/site-packages
export LC_ALL=C PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore
umask 022

inside() { env -i PATH=/usr/sbin:/usr/bin chroot "$root" "$@"; }
write() { install -D -m 644 /dev/stdin "$root$1"; }

install_debian() {
    local packages=linux-image-amd64,tiny-initramfs,systemd-sysv,iproute2,procps,psmisc,e2fsprogs,socat
    rm -rf --one-file-system "$root"
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --mount-proc mmdebstrap --variant=essential \
        --include="$packages,drbd-utils,resource-agents,mariadb-server" --dpkgopt=force-unsafe-io \
        --dpkgopt=path-exclude={/usr/share/{doc,locale},/lib/modules/\*/kernel/{sound,drivers/{gpu,media,scsi,net/{ethernet,wireless}}}}/\* \
        --setup-hook='mkdir -p "$1/etc/tiny-initramfs"; printf "%s\n" AUTO_MODULES=no MICROCODE=no \
            INCLUDE_MODULES=virtio_pci,virtio_blk,virtio_net,virtio_console,crc32c_generic,ext4 \
            >"$1/etc/tiny-initramfs/tiny-initramfs.conf"' \
        bookworm "$root" ${MIRROR:+"$MIRROR"}
    touch "$root/.debian"
}

install_hamgr() {
    local pip_install=("$python" -m pip install --no-compile --upgrade --only-binary :all: --target "$root$site")
    rm -rf build/lib "$out"/*.whl "$root$site"/hamgr*
    "$python" -m pip wheel --no-deps --no-build-isolation --wheel-dir "$out" .
    "$python" -m pip freeze --exclude-editable >"$out/versions"
    if cmp -s "$out/versions" "$root/opt/hamgr/versions"; then
        "${pip_install[@]}" --no-deps "$out"/*.whl
    else
        cp -a --parents "${interpreter%/bin/*}" "$root"
        inside "$interpreter" -m venv --clear --without-pip /opt/hamgr
        "${pip_install[@]}" --constraint "$out/versions" "$out"/*.whl
        cp "$out/versions" "$root/opt/hamgr"
    fi
    cp "$root$site"/bin/hamgr* "$root/opt/hamgr/bin"
    sed -i '1c#!/opt/hamgr/bin/python' "$root"/opt/hamgr/bin/hamgr*
    ln -sf /opt/hamgr/bin/hamgr "$root/usr/bin"
    inside "$interpreter" -m compileall -q "$site"
    cp -r systemd/. "$root/etc/systemd/system"
}

configure_guest() {
    rm -rf "$root"/etc/systemd/system/*.wants "$root/etc/hostname" "$root/etc/resolv.conf"
    # Each generator and unit costs about a second of every boot.
    rm -f "$root"/lib/systemd/system-generators/*
    find "$root/lib/systemd/system/sysinit.target.wants" -type l ! -name systemd-journald.service \
        ! -name systemd-modules-load.service ! -name systemd-tmpfiles-setup.service -delete
    printf '%s\n' drbd softdog | write /etc/modules-load.d/guest.conf
    printf '%s\n' '127.0.0.1 localhost' '192.0.2.11 n1' '192.0.2.12 n2' | write /etc/hosts
    echo 'global { usage-count no; } common { disk { c-plan-ahead 0; resync-rate 50M; } net { ping-timeout 30; } }' |
        write /etc/drbd.d/global_common.conf
    write /etc/drbd.d/r0.res <config/examples/drbd-pair.res
    write /etc/hamgr/hamgrd.yaml <<'END'
cluster: sandbox
kubernetes: {enabled: false}
executor:
  agents: [ocf:linbit:drbd, ocf:heartbeat:Filesystem, ocf:heartbeat:IPaddr2, ocf:heartbeat:mysql]
self-fencing: watchdog
# The times are long because the processor is emulated.
self-fence: {watchdog-timeout: 3s}
times: {member-ttl: 15s}
heartbeats: {silence: 10s}
etcd: {endpoints: ["http://192.0.2.1:2379"], attempt-timeout: 3s, request-timeout: 9s, silence: 5s}
END
    printf '[Service]\nTimeoutStartSec=300\n' | write /etc/systemd/system/service.d/emulated.conf
    write /etc/systemd/system/guest-shell.service <<'END'
[Unit]
Description=Addresses, and a root shell for the demo's private network
Before=network-online.target
[Service]
ExecStartPre=sh -ec 'ip address add 192.0.2.1${NUMBER}/24 dev eth0; ip link set eth0 up'
ExecStartPre=sh -ec 'ip address add 198.51.100.1${NUMBER}/24 dev eth1; ip link set eth1 up'
ExecStart=socat -t 300 TCP-LISTEN:2222,fork,reuseaddr EXEC:/bin/sh,stderr
END
    write /etc/systemd/system/guest-drbd.service <<'END'
[Unit]
Description=DRBD's state for the audit
After=guest-shell.service
Before=network-online.target
[Service]
ExecStart=socat -U TCP-LISTEN:2223,fork,reuseaddr OPEN:/proc/drbd
END
    write /etc/systemd/system/guest-journal.service <<'END'
[Unit]
Description=Copy of the journal on the host
DefaultDependencies=no
After=systemd-journald.service
[Service]
ExecStart=journalctl --boot --follow --lines=20 --all
Environment=SYSTEMD_COLORS=0
StandardOutput=file:/dev/hvc0
END
    write /etc/systemd/system/default.target <<'END'
[Unit]
Wants=basic.target guest-shell.service guest-drbd.service guest-journal.service hamgrd.service hamgr-execd.service
AllowIsolate=yes
END
    write /etc/mysql/mariadb.conf.d/90-guest.cnf <<'END'
[mysqld]
bind-address=0.0.0.0
skip-name-resolve
innodb-buffer-pool-size=32M
innodb-log-file-size=8M
innodb-flush-log-at-trx-commit=1
init-file=/etc/mysql/init.sql
END
    rm -rf "$root"/var/lib/mysql/* "$root/var/log/journal"
    mkdir -p "$root/srv/database"
}

make_disks() {
    rm -rf "$out"/{root,data}.img "$root/srv/new"
    inside mariadb-install-db --no-defaults --innodb-log-file-size=8M --user=mysql --datadir=/srv/new --skip-test-db --skip-name-resolve
    mkfs.ext4 -q -b 4096 -E "root_owner=$(stat -c %u:%g "$root/srv/new")" -d "$root/srv/new" "$out/data.img" 120M
    truncate --size 128M "$out/data.img" # DRBD's metadata follows the file system
    rm -r "$root/srv/new"
    mkfs.ext4 -q -d "$root" "$out/root.img" 2G
    cp "$root"/boot/initrd.img-* "$out/initrd"
}

unpack_kernel() { # much faster here than in an emulated processor
    "$python" -c 'import lzma, sys
packed = sys.stdin.buffer.read()
sys.stdout.buffer.write(lzma.LZMADecompressor().decompress(packed[packed.index(b"\xfd7zXZ"):]))' \
        <"$root/vmlinuz" >"$out/vmlinux"
}

[[ -e $root/.debian ]] || install_debian
install_hamgr
configure_guest
make_disks
unpack_kernel
