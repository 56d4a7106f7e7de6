#!/bin/sh
# What libvirtd runs as a container's emulator, as: --name NAME OPTION... It mounts the container's root and makes its
# control group, then becomes libvirt_lxc. The mounts are in a namespace of their own, and go with the container.
# Nothing here follows a path that the container can write.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
if [ "$1" != inside ]; then exec unshare --mount --propagation slave "$0" inside "$@"; fi
shift
here=${0%/*} name=$2
# HALAB_ROOT (the stack's folder), PYTHON, EMULATOR
# shellcheck source=/dev/null
. "$here/settings"
: "${HALAB_ROOT:?}" "${PYTHON:?}" "${EMULATOR:?}"

attribute() { # ELEMENT NAME
    sed -n "s/.*<$1 .*$2=[\"']\([^\"']*\)[\"'].*/\1/p" "/etc/libvirt/lxc/$name.xml"
}
root=$(attribute halab:root path)
owner=$(attribute uid target)
node=${root%/root}
mask=$(umask)
umask 022

# Where controllers are in cgroup1, libvirt makes no group in cgroup2, which is all that the container's systemd knows.
mkdir -p "$node/lower" "$node/work" "$root"
mount -t tmpfs -o mode=0755 tmpfs "$node/lower"
cd "$node/lower"
mkdir groups image own
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
    mount -t cgroup2 cgroup2 groups
    group=groups/machine/lxc-$$-$name.libvirt-lxc
    # The down of another stack removes machine/ while that is empty.
    mkdir -p "$group" || mkdir -p "$group"
    chown "$owner:$owner" "$group" "$group/cgroup.procs" "$group/cgroup.threads" "$group/cgroup.subtree_control"
    echo $$ >"$group/cgroup.procs"
    umount groups
    # Twice for the same reason: another stack's down may remove machine/ meanwhile.
    sh "$here/cpuset.sh" /sys/fs/cgroup/cpuset || sh "$here/cpuset.sh" /sys/fs/cgroup/cpuset
fi

# On top of the image: what a VM's initrd would bring.
install -D "$here/init.sh" own/usr/local/lib/halab/container-init
install -D "$here/mount-shared.sh" own/usr/sbin/mount.nfs
# In a VM corosync is real-time. Without priority it would miss the ring's token on a busy node, which is then fenced.
# Nothing in a container can gain priority. So the container starts with the highest, and all other services give it up.
units=own/usr/local/lib/systemd/system
mkdir -p $units/service.d $units/corosync.service.d $units/ovs-vswitchd.service.d
printf '[Service]\nNice=0\n' >$units/service.d/0-ordinary-priority.conf
printf '[Service]\nNice=-20\n' >$units/corosync.service.d/1-highest-priority.conf
# The priority that Open vSwitch takes in a VM. Here it matters more, since this process forwards every instance's packets.
printf '[Service]\nNice=-10\n' >$units/ovs-vswitchd.service.d/1-high-priority.conf
seed=own/var/lib/cloud/seed/nocloud
install -d -m 0700 $seed
iso=$(attribute halab:root seed)
for file in meta-data user-data network-config; do isoinfo -J -i "$iso" -x "/$file" >"$seed/$file"; done
chown -R "$owner:$owner" own
log=/var/log/libvirt/qemu/$name-console.log
mkdir -p "$node/upper"
: >>"$log"
shared=$(attribute halab:root shared)
chown "$owner:$owner" "$node/upper" "$log" ${shared:+"$shared"}

"$PYTHON" -IS "$here/idmap.py" "$(attribute halab:root image)" image "$owner"
# The source's name tells whose the container's processes are. Without index, a copy of upper/ is as good as the original.
mount -t overlay "halab:$HALAB_ROOT:$name" -o "lowerdir=own:image,upperdir=$node/upper,workdir=$node/work,index=off" "$root"
cd /
# Whether KVM works is the host's affair at each start, so no definition has the device. libvirt_lxc reads this file.
if [ -c /dev/kvm ] && grep -qsxF "$name" "$here/kvm"; then
    device="<hostdev mode='capabilities' type='misc'><source><char>/dev/kvm</char></source></hostdev>"
    sed -i "s|</devices>|$device&|" "/run/libvirt/lxc/$name.xml"
fi
umask "$mask"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then "$PYTHON" -IS "$here/cgroup2.py" $$; fi
# The priority counts only within the container's control group. -39 reaches the highest from any other.
exec nice -n -39 "$EMULATOR" "$@"
