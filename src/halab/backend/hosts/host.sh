# shellcheck shell=bash
# On a lab host, as root; shell.py appends the call of one action. CLOUD names the cloud. Nothing here outlasts a reboot.
set -euo pipefail
export LC_ALL=C.UTF-8
folder=/run/halab/${CLOUD:-}
table=halab-${CLOUD:-}

fail() { # MESSAGE [STATUS]: shell.py has an error for each status
    printf '%s\n' "$1" >&2
    exit "${2:-1}"
}

# Facts for the doctor. PROGRAMS: those to look for; ADDRESS: the host's end of the tunnels.
inspect() {
    local program pool=/var/lib/libvirt/images
    for program in $PROGRAMS; do
        command -v "$program" >/dev/null || echo "missing=$program"
    done
    [ -d $pool ] || pool=/var/lib
    echo "disk=$(df --block-size=1 --output=avail $pool | tail -n 1)"
    awk '/^MemAvailable:/ { print "memory=" int($2 / 1024) }' /proc/meminfo
    sed -n '/^model name/{s/^[^:]*: /processor=/p;q}' /proc/cpuinfo
    [ ! -c /dev/kvm ] || echo kvm=yes
    [ ! -d "$folder" ] || echo attached=yes
    if nft list table ip "$table.cut" &>/dev/null; then echo cut=yes; fi
    nft list table ip "$table" 2>/dev/null | grep -oE '([0-9]+\.){3}[0-9]+' | sed 's/^/admitted=/' || :
    ip -o -4 address | awk '{ sub("/.*", "", $4); print "address=" $4 }'
    ip -o -4 route | awk '$1 ~ "^[0-9]" { for (i = 2; i < NF; i++) if ($i == "dev") print "route=" $1 " " $(i + 1) }'
    ss -Hlun | awk '{ sub(".*:", "", $4); print "port=" $4 }'
}

passes() { # ADDRESS BYTES [SECONDS]
    ping -q -c 1 -i 0.2 -w "${3:-1}" -M 'do' -s $(($2 - 28)) "$1" >/dev/null 2>&1
}

largest() { # ADDRESS: prints it with the largest packet of up to SIZE bytes that is answered, or 0
    local low=84 high=$SIZE middle
    if passes "$1" "$high" 3; then
        low=$high
    elif ! passes "$1" $low; then
        low=0 high=0
    fi
    while ((high - low > 1)); do
        middle=$(((low + high) / 2))
        if passes "$1" $middle; then low=$middle; else high=$middle; fi
    done
    echo "$1=$low"
}

# PEERS: addresses; SIZE: bytes.
paths() {
    local peer
    for peer in $PEERS; do
        largest "$peer" &
    done
    wait
}

# A daemon's arguments name the cloud's folder, which tells it from a later process with the same id.
runs() { # NAME
    [ -s "$folder/$1.pid" ] && grep -qsaF "$folder/" "/proc/$(<"$folder/$1.pid")/cmdline"
}

stop() { # NAME
    local tries
    for tries in {1..50}; do
        runs "$1" || break
        kill -KILL -- "-$(<"$folder/$1.pid")" 2>/dev/null || :
        sleep 0.1
    done
    ! runs "$1" || fail "$1 (pid $(<"$folder/$1.pid")) did not exit after $tries signals"
    rm -f "$folder/$1".*
}

serve() { # NAME UDP-PORT SIGNATURE COMMAND...: restarts it only if it has died or its signature has changed
    local name=$1 port=$2 signature=$3 scope=() deadline=$((SECONDS + 60))
    shift 3
    if runs "$name" && [ "$(<"$folder/$name.signature")" = "$signature" ]; then return; fi
    stop "$name"
    echo "$signature" >"$folder/$name.signature"
    [ ! -d /run/systemd/system ] || scope=(systemd-run --scope --quiet --collect "--description=halab: $name of $CLOUD" --)
    # shellcheck disable=SC2016
    env -i PATH="$PATH" "${scope[@]}" setsid --fork sh -c 'echo $$ >"$0" && exec "$@"' "$folder/$name.pid" "$@" \
        >"$folder/$name.log" 2>&1
    until [ -s "$folder/$name.pid" ] && [[ $(ss -Hlunp "sport = :$port") == *"pid=$(<"$folder/$name.pid"),"* ]]; do
        if ((SECONDS > deadline)) || { [ -s "$folder/$name.pid" ] && [ ! -d "/proc/$(<"$folder/$name.pid")" ]; }; then
            fail "$1 does not listen on UDP $port: $(tail -n 1 "$folder/$name.log"); log: $folder/$name.log"
        fi
        sleep 0.1
    done
}

stop_all_but() { # NAME...
    local file name
    for file in "$folder"/*.pid; do
        name=$(basename "$file" .pid)
        [[ ! -e $file || " $* " == *" $name "* ]] || stop "$name"
    done
}

drop_table() { # NAME
    nft "add table ip $1; delete table ip $1"
}

tunnel() { # BRIDGE VNI [ADDRESS]
    local device=${1}t peer signature
    signature="halab $(cksum <<<"$ADDRESS $PEERS $PORT $MTU")"
    if [ ! -e "/sys/class/net/$1" ]; then
        [ -n "$OWN_BRIDGES" ] || fail "the bridge $1 does not exist" 69
        ip link add "$1" up type bridge
    fi
    if ! grep -qsx "$signature" "/sys/class/net/$device/ifalias"; then
        [ ! -e "/sys/class/net/$device" ] || ip link delete "$device"
        ip link add "$device" mtu "$MTU" type vxlan id "$2" local "$ADDRESS" dstport "$PORT"
        for peer in $PEERS; do
            bridge fdb append 00:00:00:00:00:00 dev "$device" dst "$peer"
        done
        ip link set "$device" alias "$signature"
    fi
    ip link set "$device" master "$1" up
    ip link set "$1" mtu "$MTU"
    if [ -n "${3:-}" ] && [[ $(ip -o -4 address show dev "$1") != *" $3 "* ]]; then
        ip -4 address flush dev "$1"
        ip address add "$3" dev "$1"
    fi
}

# BRIDGES: NAME=[ADDRESS] ..., the cloud's first; OWN_BRIDGES: "yes" where no libvirt makes them; ADDRESS, PEERS, PORT
# and MTU: of the tunnels; FENCE_PORT, FENCE_KEY (base64) and FENCE_CONFIG; RELAYS: PORT=ADDRESS:PORT ...
# FENCE_MODULES: the folder of those of fence_virtd, if it is not the host's.
attach() {
    local entry vni=0 wanted=() first=${BRIDGES%% *} modules
    install -d -m 0700 "$folder"
    # VXLAN has no authentication.
    nft -f - <<RULES
add table ip $table
delete table ip $table
table ip $table {
    chain input { type filter hook input priority -10; udp dport $PORT ip saddr != { ${PEERS// /, } } drop; }
}
RULES
    for entry in $BRIDGES; do
        tunnel "${entry%=*}" $((++vni)) "${entry#*=}"
    done
    if [ -n "$FENCE_KEY" ]; then
        modules=${FENCE_MODULES:-$(compgen -G '/usr/lib/*/fence-virt' || compgen -G '/usr/lib*/fence-virt')} ||
            fail "fence_virtd is not installed"
        base64 -d <<<"$FENCE_KEY" >"$folder/key"
        printf '%s' "${FENCE_CONFIG//@MODULES@/${modules%%$'\n'*}}" >"$folder/fence_virt.conf"
        # A daemon does not hear a new bridge of the same name.
        serve fencing "$FENCE_PORT" "$(cat "$folder"/{key,fence_virt.conf} "/sys/class/net/${first%=*}/ifindex" | cksum)" \
            fence_virtd -F -f "$folder/fence_virt.conf" -p "$folder/lock"
        wanted+=(fencing)
    fi
    first=${first#*=}
    for entry in $RELAYS; do
        serve "relay-${entry%=*}" "${entry%=*}" "$first $entry" socat -lf "$folder/relays.log" -T 30 \
            "UDP4-LISTEN:${entry%=*},bind=${first%/*},range=$first,reuseaddr,fork" "UDP4:${entry#*=}"
        wanted+=("relay-${entry%=*}")
    done
    stop_all_but "${wanted[@]}"
    drop_table "$table.cut"
}

# Afterwards no member reaches a fence daemon or a BMC through this host.
stop_fencing() {
    stop_all_but
}

# Drops the cloud's traffic to and from this host, until the next `attach`. PORT: of the tunnels.
cut() {
    nft -f - <<RULES
table ip $table.cut {
    chain input { type filter hook input priority -20; udp dport $PORT drop; }
    chain output { type filter hook output priority -20; udp dport $PORT drop; }
}
RULES
}

# Prints what is left, a line each. BRIDGES and OWN_BRIDGES as for `attach`.
detach() {
    local entry device
    stop_all_but
    for entry in $BRIDGES; do
        for device in "${entry%=*}t" ${OWN_BRIDGES:+"${entry%=*}"}; do
            [ ! -e "/sys/class/net/$device" ] || ip link delete "$device" || echo "link $device"
        done
    done
    if [ -d "$folder" ]; then
        drop_table "$table.cut"
        drop_table "$table"
        rm -r "$folder"
    fi
    rmdir /run/halab 2>/dev/null || :
}

# Removes what libvirt keeps of undefined domains, and prints what is left. DOMAINS: a regular expression for their
# names; SPARED: such names of other owners; UUIDS; BRIDGES: names.
sweep() {
    local file name
    for file in /var/log/libvirt/qemu/*; do
        if [[ ${file##*/} =~ ^($DOMAINS)(-console)?\.log(\..+)?$ && " $SPARED " != *" ${BASH_REMATCH[1]} "* ]]; then
            rm -f "$file" || echo "log $file"
        fi
    done
    for name in $UUIDS; do
        rm -f "/etc/apparmor.d/libvirt/libvirt-$name"{,.files} || echo "AppArmor profile libvirt-$name"
    done
    for name in $BRIDGES; do
        [ ! -e "/sys/class/net/$name" ] || echo "bridge $name"
    done
}

# DOMAIN: a node's.
console_log() {
    tail -c 4194304 "/var/log/libvirt/qemu/$DOMAIN-console.log"
}
