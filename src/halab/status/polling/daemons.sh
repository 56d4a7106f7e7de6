# shellcheck shell=bash disable=SC2329
# The questions that gather.sh puts to daemons which the host cannot ask. ADDRESS (the node's), MTU, SERVICES,
# VRRP_INSTANCES and PEERS (name/address/tunnel's end in a container ...) come as exports.

# `timeout` runs no function, and so would miss the one that keeps ~/.curlrc away.
OWN_CURL=(curl --disable)

# answer NAME COMMAND...: a line with the name and the first line of the command's output, or else why there is none.
answer() {
    local output status=0
    output=$(timeout -k 1 "$TIMEOUT" "${@:2}" 2>&1) || status=$?
    case $status in
        0) printf '%s %s\n' "$1" "${output%%$'\n'*}" ;;
        124 | 137 | 142) printf '%s timeout\n' "$1" ;;
        *) printf '%s error: %s\n' "$1" "${output##*$'\n'}" ;;
    esac
}

libvirt() {
    section libvirt
    answer libvirtd virsh --connect qemu:///system --quiet nodememstats
    # Live migrations arrive there. A connection without a handshake would leave an error in libvirt's log.
    answer migration sh -c 'ss -Hltn sport = :16514 | grep . || { echo "nothing listens on 16514" && false; }'
}

chassis() {
    limited switch ovs-vsctl --format=json --columns=external_ids list Open_vSwitch -- --columns=target list Manager \
        -- --columns=name,type,options,bfd_status,link_state,error list Interface 2>/dev/null
    section chassis
    answer connection ovn-appctl -t /run/ovn/ovn-controller.ctl connection-status
    answer controller ovn-appctl -t /run/ovn/ovn-controller.ctl debug/status
    answer flows ovs-ofctl dump-aggregate br-int
    [[ " $SERVICES " != *" ovn "* ]] || answer provider ovs-vsctl port-to-br provider
}

# A packet of the full size, to where the peer's tunnels end.
ping_peer() { # NAME ADDRESS CONTAINER'S_ADDRESS
    local target=$2
    [ ! -e /usr/local/lib/halab/container-init ] || target=$3
    section "path $1"
    ping -q -n -c 1 -i 0.2 -w $(((TIMEOUT + 1) / 2)) -M 'do' -s $((MTU - 28)) "$target" >/dev/null 2>&1 && echo answers
}

# A leader hands over before it compacts its database, and for that moment there is none.
raft() { # DATABASE
    local status attempt
    for attempt in 1 2 3 4; do
        status=$(timeout -k 1 "$TIMEOUT" ovn-appctl -t /run/ovn/ovn-databases.ctl cluster/status "$1" 2>/dev/null)
        [[ $status == *'Leader: unknown'* && $attempt != 4 ]] || break
        sleep 0.5
    done
    section "raft $1"
    grep -E '^(Status|Leader):| at ssl:' <<<"$status"
}

ovn_central() {
    local tls=(--private-key=/etc/halab/ovn.pem --certificate=/etc/halab/ovn.pem --ca-cert=/etc/halab/ovn-ca.pem)
    raft OVN_Northbound
    raft OVN_Southbound
    section ovn
    answer northbound ovn-nbctl "${tls[@]}" --no-leader-only "--db=ssl:$ADDRESS:6641" get NB_Global . nb_cfg
    answer southbound ovn-sbctl "${tls[@]}" --no-leader-only "--db=ssl:$ADDRESS:6642" get SB_Global . nb_cfg
    answer northd ovn-appctl -t /run/ovn/ovn-northd.ctl status
    limited northbound ovn-nbctl --no-leader-only --bare --columns=name list Logical_Switch \
        -- --columns=name list Logical_Router -- --columns=name list Logical_Switch_Port -- get NB_Global . nb_cfg 2>/dev/null
    limited registered ovn-sbctl --no-leader-only --bare --columns=name list Chassis 2>/dev/null
}

# keepalived answers this signal with a file, which it writes in pieces, and which has VRRP's password.
vrrp() {
    local pid file states=''
    pid=$(</run/keepalived.pid) && [ "$(<"/proc/$pid/comm")" = keepalived ] || return
    file=/proc/$pid/root/tmp/keepalived.data
    rm -f "$file"
    SECONDS=0
    while (($(grep -c . <<<"$states") < VRRP_INSTANCES && SECONDS < TIMEOUT)); do
        kill -USR1 "$pid"
        sleep 0.05
        states=$(awk '/^ VRRP Instance = / { name = $4 } name && /^   State = / { print name, $3; name = "" }' "$file")
    done
    rm -f "$file"
    section vrrp
    printf '%s\n' "$states"
} 2>/dev/null

# own_daemon UNIT: its answer (components/services/files/answering.py). One of an earlier release gives none.
own_daemon() {
    [ -S "/run/$1/status" ] || return 0
    limited "$1" "${OWN_CURL[@]}" --silent --unix-socket "/run/$1/status" http://daemon/
    echo
}

nova_metadata() {
    section metadata
    answer nova-metadata "${OWN_CURL[@]}" --silent --show-error --fail "http://$ADDRESS:8775/"
}

# cinder_mounts FOLDER: the exports that cinder has mounted there itself, and may not write to.
cinder_mounts() {
    limited "exports $1" setpriv --reuid cinder --regid cinder --init-groups sh -c \
        'for folder in "$0"/*; do ! grep -qF " $folder " /proc/mounts || test -w "$folder" || echo "$folder"; done' "$1"
}
