#!/bin/sh
# CONFIG CODE_CACHE OPTIONS [MEMORY]: before each start of nova-compute in a container, writes to the file OPTIONS what
# depends on the host, as oslo.config's variables. A snapshot may be restored on another host.
set -eu
config=$1 code_cache=$2 options=$3 memory=${4:-}
# Nova's default, which it takes off a VM's memory.
for_daemons=512

[ -e /usr/local/lib/halab/container-init ] || exit 0
{
    if [ ! -c /dev/kvm ] && grep -q '^virt_type = kvm' "$config"; then
        printf 'OS_LIBVIRT__%s\n' VIRT_TYPE=qemu CPU_MODE=none "TB_CACHE_SIZE=$code_cache"
    fi
    # libvirt tells nova the host's memory, but the kernel kills what takes more than the node's.
    if [ -n "$memory" ] && ! grep -qs '^reserved_host_memory_mb *=' /etc/nova/nova.conf /etc/nova/nova-compute.conf; then
        of_host=$(($(getconf _PHYS_PAGES) * $(getconf PAGESIZE) / 1048576))
        beyond_node=$((of_host > memory ? of_host - memory : 0))
        echo "OS_DEFAULT__RESERVED_HOST_MEMORY_MB=$((beyond_node + for_daemons))"
    fi
} >"$options"
