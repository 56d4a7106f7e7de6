#!/bin/bash
# The init of namespaces in which a libvirtd is the system's: started in new network, mount and process namespaces, it
# ends with them. FOLDER: gets what libvirt keeps of /etc, /var/lib, /var/log and /var/cache; KVM: whether VMs may use it.
set -euo pipefail
: "${FOLDER:?}" "${KVM:?}"

# libvirt sets bridges up through /sys/class/net, and a sysfs shows the network namespace it was mounted in; without
# control groups, which would outlive the namespaces
umount --lazy --recursive /sys
mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=0755 tmpfs /run
mkdir /run/lock
for kept in /etc/libvirt /var/lib/libvirt /var/log/libvirt /var/cache/libvirt; do
    mkdir -p "$FOLDER$kept" "$kept"
    mount --bind "$FOLDER$kept" "$kept"
done
# libvirt probes qemu anew for every VM, 4 s each, while root may open a /dev/kvm that qemu makes nothing of
if [[ $KVM = no && -e /dev/kvm ]]; then
    touch "$FOLDER/no-kvm"
    mount --bind "$FOLDER/no-kvm" /dev/kvm
    mount -o remount,bind,ro /dev/kvm
fi
# A lab host among others (hosts/rack.py) has its own SSH settings, and sees none of the folders in HIDDEN.
if [[ -d $FOLDER/etc/ssh ]]; then
    mount --bind "$FOLDER/etc/ssh" /etc/ssh
    for hidden in $HIDDEN; do mount -t tmpfs -o mode=0755 tmpfs "$hidden"; done
    mkdir /run/sshd
    ip link set lo up
    /usr/sbin/sshd
fi
# what packages bring and libvirt does not make
mkdir -p /var/log/libvirt/qemu /var/lib/libvirt/images
chmod 0711 /var/lib/libvirt/images
# as Debian's package has it: whoever is in the group libvirt may do everything
cat >/etc/libvirt/libvirtd.conf <<'CONF'
unix_sock_group = "libvirt"
unix_sock_rw_perms = "0770"
auth_unix_ro = "none"
auth_unix_rw = "none"
log_outputs = "3:file:/var/log/libvirt/libvirtd.log"
CONF
echo 'log_outputs = "3:file:/var/log/libvirt/virtlogd.log"' >/etc/libvirt/virtlogd.conf
# libvirt cannot move the mount above into a /dev of each VM's own
printf '%s = []\n' cgroup_controllers namespaces >/etc/libvirt/qemu.conf
ip link set lo up
virtlogd --daemon
libvirtd --daemon
echo ready
exec >/dev/null 2>&1
# bash reaps whatever is orphaned, lest libvirt wait for a qemu that is a zombie
while :; do sleep infinity & wait $!; done
