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

rows() { northbound --format=csv --data=bare --no-headings "--columns=$2" list "$1"; } # TABLE COLUMNS

# Up to 2026.1. A row's name is that of the router's port, "_", and that of the chassis.
first_of_ports() { rows Gateway_Chassis name,priority | sort -t, -k2nr | awk -F'[_,]' '!seen[$1]++ { print $2 }'; }

# From 2026.2 on, a router's port has a group of chassis.
first_of_groups() {
    { rows HA_Chassis _uuid,chassis_name,priority && rows HA_Chassis_Group _uuid,ha_chassis &&
        rows Logical_Router_Port ha_chassis_group; } | awk -F, '
        NF == 3 { name[$1] = $2; priority[$1] = $3 + 0 }
        NF == 2 { members[$1] = $2 }
        NF == 1 && split(members[$1], group, " ") {
            first = group[1]
            for (i in group) if (priority[group[i]] > priority[first]) first = group[i]
            print name[first]
        }'
}

is_first_choice() { { first_of_ports && first_of_groups; } | grep -qxF "$chassis"; }

# A newer neutron leaves events to a lost member for a minute. Another row's events may go to another member.
leave_again() {
    local address
    address=$(ovs-vsctl --timeout=5 get Open_vSwitch . external-ids:ovn-encap-ip | tr -d '"')
    southbound chassis-add "$chassis" geneve "$address" && southbound chassis-del "$chassis"
}

# Without its row, as after ovn-controller's orderly exit, neutron makes each router's second choice the first.
yield() {
    local tls=("$@") chassis remotes row bound polls=0
    chassis=$(</etc/openvswitch/system-id.conf)
    remotes=$(ovs-vsctl --timeout=5 get Open_vSwitch . external-ids:ovn-remote | tr -d '"')
    is_first_choice || return 0
    row=$(southbound get Chassis "$chassis" _uuid) || return 0
    bound=$(southbound --bare --columns=logical_port find Port_Binding type=chassisredirect "chassis=$row") || return 0
    [ -z "$bound" ] && southbound chassis-del "$chassis" || return 0
    SECONDS=0
    while is_first_choice; do
        ((SECONDS < 15)) || { echo "neutron has not rescheduled the routers, so they return to $chassis" && return 0; }
        ((++polls % 5)) || leave_again
        sleep 0.3
    done
    echo "the routers stay where they have moved"
}

"$@"
