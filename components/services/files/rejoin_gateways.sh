#!/bin/bash
# Lets a gateway chassis return as the last choice of its routers, which thus stay where they have moved.
# Usage: rejoin_gateways.sh silence (before ovs-vswitchd starts) | yield TLS-OPTION... (before ovn-controller starts)
set -u

# Open vSwitch would resume BFD from its database, and the peers would hand routers to a chassis without flows.
silence() {
    local tunnel
    for tunnel in $(ovs-vsctl --timeout=5 --bare --columns=name find Interface type=geneve); do
        ovs-vsctl --timeout=5 --no-wait clear Interface "$tunnel" bfd
    done
}

northbound() { ovn-nbctl --timeout=3 --no-leader-only "--db=${remotes//:6642/:6641}" "${tls[@]}" "$@"; }
southbound() { ovn-sbctl --timeout=3 --no-leader-only "--db=$remotes" "${tls[@]}" "$@"; }

# A row's name is that of the router's port, "_", and that of the chassis.
is_first_choice() {
    northbound --format=csv --data=bare --no-headings --columns=name,priority list Gateway_Chassis |
        sort -t, -k2nr | awk -F'[_,]' '!seen[$1]++ { print $2 }' | grep -qxF "$chassis"
}

# Without its row, as after ovn-controller's orderly exit, neutron makes each router's second choice the first.
yield() {
    local tls=("$@") chassis remotes row bound
    chassis=$(</etc/openvswitch/system-id.conf)
    remotes=$(ovs-vsctl --timeout=5 get Open_vSwitch . external-ids:ovn-remote | tr -d '"')
    is_first_choice || return 0
    row=$(southbound get Chassis "$chassis" _uuid) || return 0
    bound=$(southbound --bare --columns=logical_port find Port_Binding type=chassisredirect "chassis=$row") || return 0
    [ -z "$bound" ] && southbound chassis-del "$chassis" || return 0
    SECONDS=0
    while is_first_choice; do
        ((SECONDS < 15)) || { echo "neutron has not rescheduled the routers, so they return to $chassis" && return 0; }
        sleep 0.3
    done
    echo "the routers stay where they have moved"
}

"$@"
