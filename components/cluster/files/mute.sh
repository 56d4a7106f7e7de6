#!/bin/bash
# mute.sh on|off PORT: while it is on, this node sends no TCP, UDP or VRRP, so that all others take it for dead. Pings,
# SSH and the link guard's reports on PORT still pass.
set -u
RULES=(
    "priority 190 ipproto udp dport $2 lookup main"
    "priority 190 ipproto tcp sport 22 lookup main"
    "priority 191 ipproto tcp blackhole"
    "priority 191 ipproto udp blackhole"
    "priority 191 ipproto 112 blackhole"
)
# Exists if keepalived was stopped here. A mute master would keep its VIPs, and answer ARP for them.
STOPPED=/run/halab-link-guard/stopped-keepalived

if [ "$1" = on ]; then
    if [ -e /run/keepalived.pid ]; then
        : >"$STOPPED"
        systemctl stop --no-block keepalived
    fi
    printf 'rule add %s\n' "${RULES[@]}" | ip -force -batch -
else
    printf 'rule delete %s\n' "${RULES[@]}" | ip -force -batch - 2>/dev/null
    if [ -e "$STOPPED" ]; then
        rm "$STOPPED"
        systemctl start --no-block keepalived || :
    fi
fi
