#!/bin/bash
# A hook of libvirt's QEMU driver: NAME OPERATION ..., with the domain's XML on stdin.
# In a container, Open vSwitch's user-space datapath reads a new tap's flags and writes them back with PROMISC. If libvirt
# sets the tap up in between, it ends up down, and the instance has no network while neutron calls its port ACTIVE.
set -u
[ "$2" = started ] && [ -e /usr/local/lib/halab/container-init ] || exit 0
# A hook that fails would end the instance.
sed -n "s/.*<target dev='\(tap[^']*\)'.*/\1/p" | while read -r tap; do ip link set dev "$tap" up || :; done
