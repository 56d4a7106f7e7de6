#!/bin/bash
# mute.sh on|off PORT: while it is on, this node sends no TCP, UDP or VRRP, so that all others take it for dead. Pings,
# SSH and the link guard's reports on PORT still pass.
set -u
# Where no cluster fences the node, these are stopped too. A mute keepalived would keep its VIPs. The clients of the
# other two would dial them again and again for seconds, so their refusals pass.
UNITS=(keepalived rabbitmq-server memcached)
RULES=(
    "priority 190 ipproto udp dport $2 lookup main"
    "priority 190 ipproto tcp sport 22 lookup main"
    "priority 190 ipproto tcp sport 5672 lookup main"
    "priority 190 ipproto tcp sport 11211 lookup main"
    "priority 191 ipproto tcp blackhole"
    "priority 191 ipproto udp blackhole"
    "priority 191 ipproto 112 blackhole"
)
STOPPED=/run/halab-link-guard/stopped

stop_units() {
    local unit
    for unit in "${UNITS[@]}"; do
        # Those that Pacemaker runs are not enabled.
        [ -e "/etc/systemd/system/multi-user.target.wants/$unit.service" ] || continue
        systemctl is-active --quiet "$unit" || continue
        echo "$unit" >>"$STOPPED"
        systemctl stop --no-block "$unit"
        # In good order it would wait for its peers.
        [ "$unit" != rabbitmq-server ] || systemctl kill --signal=KILL "$unit"
    done
}

start_units() {
    [ -e "$STOPPED" ] || return 0
    xargs systemctl start --no-block <"$STOPPED"
    rm "$STOPPED"
}

if [ "$1" = on ]; then
    stop_units
    printf 'rule add %s\n' "${RULES[@]}" | ip -force -batch -
else
    printf 'rule delete %s\n' "${RULES[@]}" | ip -force -batch - 2>/dev/null
    start_units
fi
