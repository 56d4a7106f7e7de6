# shellcheck shell=bash
# Open vSwitch and OVN's controller on one node. PEM, CA (files), SETTINGS (external-ids:key=value ...), BRIDGE (to the
# floating IPs, on gateway chassis) with its PORT, TUNNEL (a container's address for tunnels); ready: NAMES.

# The other chassis keep its MAC address for 15 minutes, and hear no announcement. So a rebuilt node gets the same one.
add_tunnel_bridge() {
    local bytes
    IFS=. read -ra bytes <<<"${TUNNEL%/*}"
    ovs-vsctl --timeout=60 add-br br-tunnel -- set bridge br-tunnel datapath_type=netdev \
        "other_config:hwaddr=02:00$(printf ':%02x' "${bytes[@]}")"
}

# A container has Open vSwitch's user-space datapath, which sends tunnels through a bridge with a card of its own.
# Segmentation offload: a veth leaves TCP's checksums to whoever takes its packets.
in_user_space() {
    local unit=/etc/systemd/system/tunnel.service
    put_file $unit root root 0644 "[Unit]
Description=Open vSwitch's end of the tunnels
After=ovs-vswitchd.service
PartOf=ovs-vswitchd.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ovs-vsctl --timeout=60 --may-exist add-br br-tunnel -- set bridge br-tunnel datapath_type=netdev -- --may-exist add-port br-tunnel tunnel
ExecStart=ip link set tunnel up arp off
ExecStart=ip link set br-tunnel up
ExecStart=ip address replace $TUNNEL dev br-tunnel

[Install]
WantedBy=ovs-vswitchd.service
"
    reload_units
    ovs-vsctl --timeout=60 set Open_vSwitch . other_config:userspace-tso-enable=true
    ovs-vsctl --timeout=60 br-exists br-tunnel || add_tunnel_bridge
    converge_unit tunnel.service $unit
    SETTINGS+=" external-ids:ovn-bridge-datapath-type=netdev external-ids:ovn-encap-ip=${TUNNEL%/*}"
}

configure() {
    local datapath='""'
    ovn_pem
    reload_units
    converge_unit openvswitch-switch.service /etc/openvswitch/system-id.conf
    if in_container; then
        datapath=netdev
        in_user_space
    fi
    # shellcheck disable=SC2086
    ovs-vsctl --timeout=60 set Open_vSwitch . $SETTINGS "external-ids:system-id=$(</etc/openvswitch/system-id.conf)"
    # Where nova plugs instances in, as a user of its own: on the loopback only.
    ovs-vsctl --timeout=60 set-manager ptcp:6640:127.0.0.1
    if [ -n "$BRIDGE" ]; then
        # A bridge that has learned a router's address elsewhere drops its frames until OVN's first GARP, a second late.
        ovs-vsctl --timeout=60 --may-exist add-br "$BRIDGE" \
            -- set bridge "$BRIDGE" "datapath_type=$datapath" flood_vlans=0 -- --may-exist add-port "$BRIDGE" "$PORT"
    fi
    converge_unit ovn-controller.service /etc/systemd/system/ovn-controller.service "$PEM"
    say "chassis: running"
}

registered() {
    local known name
    known=$(ovn-sbctl --timeout=20 --no-leader-only --bare --columns=name list Chassis) || return 1
    for name in $NAMES; do
        grep -qx "$name" <<<"$known" || {
            printf '%s is not registered\n' "$name"
            return 1
        }
    done
}

ready() {
    retry_until 600 "every chassis in the southbound database" registered
    say "chassis: $(wc -w <<<"$NAMES") registered"
}
