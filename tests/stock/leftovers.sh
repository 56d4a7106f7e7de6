#!/bin/sh
# Prints the disks, definitions, AppArmor profiles, control groups, processes, scopes and bridges of clouds.
ls -d /var/lib/halab/stacks/*/pool/* /var/lib/halab/stacks/*/etc/*/*.xml /var/lib/libvirt/images/* \
    /etc/apparmor.d/libvirt/libvirt-* /sys/fs/cgroup/machine/* /sys/kernel/security/apparmor/policy/namespaces/* \
    /sys/class/net/hl* 2>/dev/null
grep -s ^libvirt- /sys/kernel/security/apparmor/profiles
pgrep -a 'qemu|libvirt|virtlogd|fence_virtd'
systemctl list-units --type=scope --no-legend | grep halab
exit 0
