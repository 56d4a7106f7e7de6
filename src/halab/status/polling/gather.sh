# shellcheck shell=bash disable=SC2329
# What `halab status` reads on a node: sections that begin with "== name". MEMBER, SERVICES, UNITS, CORE (the units
# that a release covers), ANSWERING (the services with a status socket), MOUNTS, TIMEOUT (seconds), STUCK, FLEET and
# NEUTRON (SQL) come as exports.
# Every program here is cheap: no rabbitmqctl, no pcs, and no Python but Ceph's client.
set -u
section() { printf '== %s\n' "$1"; }

# limited NAME COMMAND...: a section, followed by the section "NAME timeout" if the command hung.
limited() {
    section "$1"
    timeout -k 1 "$TIMEOUT" "${@:2}"
    case $? in 124 | 137) printf '\n== %s timeout\n' "$1" ;; esac
}

# RabbitMQ's Raft holds its write-ahead log open, except for the moment in which it begins the next file.
raft_stopped() {
    local pid open
    pid=$(cat "/var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME.pid" 2>/dev/null) && [ -e "/proc/$pid/fd/0" ] || return
    open=$(find "/proc/$pid/fd" -lname '*/quorum/*.wal' 2>/dev/null)
    [ -z "$open" ]
}

# aside COMMAND...: runs beside the others, so that their timeouts do not add up. Its output is printed at the end.
outputs=()
aside() {
    local output
    exec {output}< <("$@" </dev/null)
    outputs+=("$output")
}

units() {
    # shellcheck disable=SC2086
    [ -z "$UNITS" ] || limited units systemctl is-active $UNITS | {
        read -r heading && printf '%s\n' "$heading"
        for unit in $UNITS; do
            read -r state && [ -n "$state" ] && printf '%s %s\n' "$unit" "$state"
        done
    }
    limited failed systemctl --failed --plain --no-legend
}

ask_haproxy() {
    limited haproxy socat -t "$((TIMEOUT + 5))" stdio /run/haproxy/admin.sock <<<'show stat' 2>/dev/null
}

# In a healthy cloud a request may wait for a moment, even behind this poll's own. The third column is the queue.
haproxy_statistics() {
    local statistics
    statistics=$(ask_haproxy)
    if grep -Eq '^[^,]*,[^,]*,[1-9]' <<<"$statistics"; then
        sleep 1
        statistics=$(ask_haproxy)
    fi
    printf '%s\n' "$statistics"
}

# ceph_daemon NAME COMMAND: its own answer, which needs no quorum. The first four bytes are the answer's length.
ceph_daemon() {
    printf '{"prefix": "%s", "format": "json"}\0' "$2" | limited "$1" sh -c "socat -t $((TIMEOUT + 5)) stdio /run/ceph/$1.asok | tail -c +5" 2>/dev/null
    echo
}

# Processes that a signal has stopped, by unit. A job that somebody suspended in a login shell belongs to no service.
frozen() {
    local pid program
    section frozen
    pgrep --runstates T --list-name | while read -r pid program; do
        if [[ $(<"/proc/$pid/cgroup") =~ /system.slice/([^/]+)\.service && ${BASH_REMATCH[1]} != ssh ]]; then
            printf '%s %s\n' "${BASH_REMATCH[1]}" "$program"
        fi
    done
}

# Whose libraries the processes of each unit have loaded: a build's, or Debian's. A build uses a few of Debian's too.
builds() {
    local unit pid loaded
    section builds
    for unit in $CORE; do
        { read -r pid <"/sys/fs/cgroup/system.slice/$unit.service/cgroup.procs" && loaded=$(<"/proc/$pid/maps"); } 2>/dev/null || continue
        if [[ $loaded =~ /halab/releases/([^/]+)/ ]]; then
            printf '%s %s\n' "$unit" "${BASH_REMATCH[1]}"
        elif [[ $loaded == */dist-packages/* ]]; then
            printf '%s debian\n' "$unit"
        fi
    done
}

if [ "$MEMBER" = yes ]; then aside limited crm crm_mon -1 --inactive --output-as=xml; fi
[ -z "$SIMULATE" ] || aside after_own_loss
[ -z "$FENCE_DEVICES" ] || aside fence_daemons
aside units
for folder in $MOUNTS; do
    # The folders are /var/lib/USER/...
    user=${folder#/var/lib/}
    aside limited "mount $folder" sh -c 'mountpoint -q "$0" && stat -f -c mounted "$0" &&
        { setpriv --reuid "$1" --regid "$1" --init-groups test -w "$0" || echo read-only; }' "$folder" "${user%%/*}"
done
for service in $ANSWERING; do aside own_daemon "$service"; done
for service in $SERVICES; do
    case $service in
        galera)
            aside limited galera "${OWN_MYSQL[@]}" -N -B -e "SHOW GLOBAL STATUS WHERE Variable_name IN \
                ('wsrep_local_state_comment', 'wsrep_cluster_size', 'wsrep_cluster_status', 'wsrep_incoming_addresses'); \
                SHOW GLOBAL VARIABLES LIKE 'read_only'"
            [ -z "$FLEET" ] || aside limited fleet "${OWN_MYSQL[@]}" --raw -N -B -e "$FLEET" 2>/dev/null
            [ -z "$NEUTRON" ] || aside limited neutron "${OWN_MYSQL[@]}" -N -B -e "$NEUTRON" 2>/dev/null
            [ -z "$STUCK" ] || aside limited stuck "${OWN_MYSQL[@]}" -N -B -e "$STUCK" 2>/dev/null
            ;;
        haproxy) aside haproxy_statistics ;;
        rabbitmq | rabbitmq-tiebreaker)
            section rabbitmq
            # 25672 is the port on which RabbitMQ's nodes speak to one another
            ss -Htn state established '( sport = :25672 or dport = :25672 )' |
                awk '{sub(":[0-9]+$", "", $4); gsub(/[][]|::ffff:/, "", $4); print $4}'
            if raft_stopped && sleep 0.5 && raft_stopped; then section "raft stopped"; fi
            section replicas
            grep -hos "queue '[^']*' in vhost '\(nova\|cinder\)'" /var/lib/rabbitmq/mnesia/*/quorum/*/*/config
            ;;
        ceph)
            aside ceph_daemon ceph-mon mon_status
            aside ceph_daemon ceph-osd status
            aside limited ceph-status ceph status --format json
            ;;
        keepalived) aside vrrp ;;
        nova) aside nova_metadata ;;
        cinder-volume) aside cinder_mounts /var/lib/cinder/mnt ;;
        cinder-backup) aside cinder_mounts /var/lib/cinder/backup ;;
        ovn) aside ovn_central ;;
        nova-compute)
            aside libvirt
            section virtualization
            if grep -qs '^OS_LIBVIRT__VIRT_TYPE=qemu' /run/halab-nova-compute.env; then
                printf '%s\n' 'virt_type qemu' 'why this host has no KVM that works'
            else
                sed -n 's/^virt_type = /virt_type /p' /etc/nova/halab-virtualization.conf 2>/dev/null
                sed 's/^/why /' /var/lib/halab/no-kvm 2>/dev/null
            fi
            if [ -c /dev/kvm ]; then echo "device /dev/kvm"; fi
            ;;
        nfs)
            if [ /srv/halab -ef /srv/halab-shared ]; then section shared; fi
            ;;
    esac
done
if [[ " $SERVICES " =~ \ (ovn|nova-compute)\  ]]; then aside chassis; fi
for peer in $PEERS; do
    # shellcheck disable=SC2086
    aside ping_peer ${peer//\// }
done
section link
cat /run/halab-link-guard/out 2>/dev/null && echo
section up
# A container's /proc/uptime is the host's.
ps -o etimes= -p 1
section addresses
ip -o -4 address show | awk '{sub("/.*", "", $4); print $4}'
frozen
builds
for output in "${outputs[@]}"; do cat <&"$output"; done
exit 0
