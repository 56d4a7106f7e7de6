#!/bin/bash
# A hook of libvirt's QEMU driver: NAME OPERATION ..., with the domain's XML on stdin. It mends two faults of Open
# vSwitch's user-space datapath in a container. With either, the instance has no network while its port is ACTIVE.
set -u
[ -e /usr/local/lib/halab/container-init ] || exit 0

# The datapath goes on reading a tap that is gone, also when there is a new one of its name. That happens if the port
# outlives its QEMU, as in a soft reboot or after a broken live migration.
prepare() {
    [[ $(ovs-vsctl --timeout=10 --if-exists get Interface "$1" ofport) == [1-9]* ]] || return 0
    ovs-vsctl --timeout=10 --no-wait set Interface "$1" external_ids:halab-stale=true
}

started() {
    # The datapath reads a new tap's flags and writes them back. If libvirt sets the tap up in between, it ends up down.
    ip link set dev "$1" up
    [ -n "$(ovs-vsctl --timeout=10 --if-exists get Interface "$1" external_ids:halab-stale)" ] || return 0
    # With another number, the port is opened again.
    ovs-vsctl --timeout=10 set Interface "$1" "ofport_request=$((30000 + $(<"/sys/class/net/$1/ifindex") % 30000))" \
        -- remove Interface "$1" external_ids halab-stale
    ip link set dev "$1" up
}

[[ $2 = prepare || $2 = started ]] || exit 0
# A hook that fails would end the instance.
sed -n "s/.*<target dev='\(tap[^']*\)'.*/\1/p" | while read -r tap; do "$2" "$tap" || :; done
