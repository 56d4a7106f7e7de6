#!/bin/sh
# The first program in a container: gives it what a VM has of its own, then becomes its systemd.
set -eu
if [ "${1:-}" != inside ]; then exec unshare --cgroup "$0" inside 2>>/var/log/console.log; fi

# systemd wants a cgroup2 that begins with its own group. libvirt binds the host's: all of its cgroup2, or of its cgroup1.
while mountpoint --quiet /sys/fs/cgroup; do umount --lazy /sys/fs/cgroup; done
mount -t cgroup2 -o nosuid,nodev,noexec cgroup2 /sys/fs/cgroup

# systemd-sysctl does nothing where /proc/sys is read-only. The kernel lets a container write its own settings only.
while mountpoint --quiet /proc/sys; do umount --lazy /proc/sys; done

# The kernel's boot id is the host's. One for each start is what journalctl and the proof of a fencing go by.
mount -t tmpfs -o mode=0755,nosuid,nodev tmpfs /run
cat /proc/sys/kernel/random/uuid >/run/boot-id
mount --bind /run/boot-id /proc/sys/kernel/random/boot_id

# `ip netns exec` unmounts /sys to mount another, which the kernel allows only while one is in sight.
mkdir /run/sysfs
mount -t sysfs -o ro,nosuid,nodev,noexec sysfs /run/sysfs

# Open vSwitch's start script insists on loading the kernel's datapath, which a container neither can load nor uses.
mkdir /run/modprobe.d
echo 'install openvswitch /bin/true' >/run/modprobe.d/container.conf

units=/run/systemd/system
extend() { # UNIT TEXT
    mkdir -p "$units/$1.d"
    printf '%b\n' "$2" >"$units/$1.d/container-$1.conf"
}
# The kernel allows 200 keys to the user that is root in all containers, and systemd would take two for each unit.
extend service '[Service]\nKeyringMode=inherit'
extend mount '[Mount]\nKeyringMode=inherit'
extend socket '[Socket]\nKeyringMode=inherit'
extend halab-console.service '[Service]\nTTYPath=/dev/console'
for unit in halab-growfs.service halab-clock.service run-rpc_pipefs.mount proc-fs-nfsd.mount; do
    extend $unit '[Unit]\nConditionVirtualization=vm'
done
# libvirt keeps no log of a container's console: this file is the host's.
extend sysinit.target '[Unit]\nWants=halab-console-log.service'
cat >$units/halab-console-log.service <<'END'
[Unit]
Description=What systemd says, for the console's log
DefaultDependencies=no
After=systemd-journald.service

[Service]
ExecStart=journalctl --boot --follow --no-tail _PID=1
StandardOutput=append:/var/log/console.log
END
# libvirt switches a container off with a TERM for each of its processes, the oldest first. Pacemaker must get no time
# to announce a shutdown: its peers would hold it to that after the next boot. On cgroup2 hosts cgroup2.py does this.
sh -c 'trap "kill -KILL -1" TERM; sleep infinity & wait' power-switch </dev/null >/dev/null 2>&1 &
# Nobody reads the console: once that is full, systemd would wait there for good. A reload forgets its options.
mkdir -p /run/systemd/system.conf.d
printf '[Manager]\nShowStatus=no\nLogTarget=journal\n' >/run/systemd/system.conf.d/container.conf
# systemd survives both signals, and libvirt would wait 1.6 s before its own KILL. So it dies with its parent, libvirt_lxc.
exec setpriv --pdeathsig KILL /sbin/init --show-status=no --log-target=journal
