# shellcheck shell=bash
# What faults do on a node, and how each is undone. ID names whatever one injection leaves there.
set -eu

fill_disk() {
    # Both end when there is no more room.
    fallocate --length "$(df --output=avail --block-size=1 / | tail -n 1)" "/var/lib/$ID" || true
    cat /dev/zero >>"/var/lib/$ID" || true
}
free_disk() { rm -f "/var/lib/$ID"; }

add_netem() { tc qdisc add dev eth0 root netem loss "$1%" delay "$2ms"; }
remove_netem() { if [[ $(tc qdisc show dev eth0 root) == *netem* ]]; then tc qdisc delete dev eth0 root; fi; }

# A token bucket drops every frame that is larger than the bucket.
limit_frames() { tc qdisc add dev eth0 root tbf rate 10gbit burst "$1" limit 1000000; }
unlimit_frames() { if [[ $(tc qdisc show dev eth0 root) == *tbf* ]]; then tc qdisc delete dev eth0 root; fi; }

# A container's tunnels have a NIC of their own, which Open vSwitch drives past the kernel's rules.
cut_tunnels() { if [ -e /sys/class/net/tunnel ]; then ip link set tunnel down; else block 'ipproto udp dport 6081'; fi; }
mend_tunnels() { if [ -e /sys/class/net/tunnel ]; then ip link set tunnel up; else unblock 'ipproto udp dport 6081'; fi; }

# brake_migration SERVER: a tiny guest would have arrived before any fault could meet it on its way.
brake_migration() { virsh --connect qemu:///system migrate-setspeed "$1" 2; }
release_migration() { virsh --connect qemu:///system migrate-setspeed "$1" 1000000 || :; }
await_migration() { # SERVER SECONDS
    until [[ $(virsh --connect qemu:///system domjobinfo "$1" 2>&1) =~ Memory\ processed:\ +[1-9] ]]; do
        ((SECONDS < $2)) || { echo "no memory of $1 was sent within $2 s" >&2 && false; }
        sleep 0.3
    done
}

# Each argument selects packets, in the words of ip-rule(8).
# shellcheck disable=SC2086
block() { for packets; do ip rule add $packets blackhole; done; }
# shellcheck disable=SC2086
unblock() { for packets; do ip rule delete $packets blackhole || :; done; }

# The mark in /run goes with a restart, after which the clock is the hypervisor's again.
skew_clock() {
    echo "$1" >"/run/$ID"
    : >"/run/halab-time-held.$ID" # or halab-time.service would correct the clock
    date --set="$1 seconds"
}
restore_clock() {
    [[ -s /run/$ID ]] || return 0
    date --set="$((-$(<"/run/$ID"))) seconds"
    rm -f "/run/$ID" "/run/halab-time-held.$ID"
}

# The kernel keeps fifteen characters of a process's name.
signal_process() { pkill "-$1" -x "${2:0:15}" || { echo "no process is named $2" >&2 && false; }; }
continue_process() { pkill -CONT -x "${1:0:15}" || :; }
signal_unit() { systemctl kill --kill-whom=all --signal="$1" "$2"; }
# Twice, because runuser stops itself when it learns that its child was stopped.
continue_unit() { { signal_unit CONT "$1" && sleep 0.2 && signal_unit CONT "$1"; } || ! systemctl is-active --quiet "$1"; }
# slow KIND NAME STOPPED RUNNING: a unit or process stands still and runs in turns, for so many seconds each.
# shellcheck disable=SC2016
slow() {
    "signal_$1" CONT "$2"
    systemd-run --quiet --collect "--unit=$ID" --expand-environment=no bash -c "$(declare -f signal_process signal_unit)"'
        while :; do "signal_$0" STOP "$1"; sleep "$2"; "signal_$0" CONT "$1"; sleep "$3"; done' "$@"
}
end_slowness() { # KIND NAME
    systemctl stop "$ID" 2>/dev/null || :
    "continue_$1" "$2"
}
stop_unit() { systemctl stop "$1"; }
start_unit() { systemctl start --no-block "$1"; }
restart_until_listening() { # UNIT PORT
    stop_unit "$1"
    start_unit "$1"
    until [[ -n $(ss -Htn state listening "sport = :$2") ]]; do sleep 0.5; done
}

# A node that was fenced a moment ago has SSH before it has its cluster.
await_cluster() {
    for _ in {1..100}; do
        if cibadmin --query --scope nodes >/dev/null 2>&1; then return; fi
        sleep 1
    done
    return 1
}

# A constraint with an id of its own: `crm_resource --clear` would also remove the user's.
ban() { # RESOURCE NODE
    cibadmin --create --scope constraints --xml-text "<rsc_location id=\"$ID\" rsc=\"$1\" node=\"$2\" score=\"-INFINITY\"/>"
}
unban() {
    await_cluster
    cibadmin --delete --scope constraints --xml-text "<rsc_location id=\"$ID\"/>"
}

stop_devices() { for device; do crm_resource --resource "$device" --meta --set-parameter target-role --parameter-value Stopped; done; }
start_devices() {
    await_cluster
    for device; do crm_resource --resource "$device" --meta --delete-parameter target-role; done
}

fencing_action() { crm_attribute --type crm_config --name stonith-action --query --quiet --default ''; }
fence_to_off() { # prints the former value
    fencing_action
    crm_attribute --type crm_config --name stonith-action --update off >/dev/null
}
fence_to_reboot() { # [THE FORMER VALUE]
    await_cluster
    if [[ ${1:-} ]]; then
        crm_attribute --type crm_config --name stonith-action --update "$1"
    else
        crm_attribute --type crm_config --name stonith-action --delete
    fi
}
