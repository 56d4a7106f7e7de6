# shellcheck shell=bash
# Restarts one service of this node and checks it. CA_FILE, KEYSTONE, LOGIN (keystone's check), DRAINING (a file), ENTERED
# (HAProxy's folder), EXCLUSION and ADMISSION (seconds until every HAProxy has noticed that a backend has left or is back).

# After `systemctl --no-reload enable`, each start and stop would warn that unit files have changed.
export SYSTEMD_LOG_LEVEL=err
START_TIMEOUT=180 HEALTH_TIMEOUT=45
if [ -e /etc/halab/emulated ]; then START_TIMEOUT=2400 HEALTH_TIMEOUT=900; fi

# with_service LINE COMMAND...: runs the command with the fields of a line of programs.py.
with_service() {
    local name managed words units checks peers OWNER PROBE
    # shellcheck disable=SC2034
    IFS='|' read -r name managed words checks peers OWNER PROBE <<<"$1"
    read -ra units <<<"$words"
    "${@:2}"
}

_all_active() {
    local state
    for state in $(systemctl is-active "$@"); do
        [ "$state" = active ] || { printf '%s is %s\n' "$1" "$state" && return 1; }
        shift
    done
    (($# == 0))
}

_respond() { # URLS
    local url seen
    for url in $1; do
        seen=$(curl -sS -f -o /dev/null --max-time 30 "$url" 2>&1) || { printf '%s: %s\n' "$url" "$seen" && return 1; }
    done
}

_memcached_answers() {
    local line
    exec 5<>"/dev/tcp/$PROBE" && printf 'version\r\n' >&5 && IFS= read -r -t 10 line <&5 && [[ $line = VERSION* ]]
}

_ceph_is_clean() {
    local ask=(timeout 120 ceph --connect-timeout 20 --format json)
    { "${ask[@]}" status && echo && "${ask[@]}" osd pool ls detail; } | python3 -I /usr/local/lib/halab/ceph_clean.py "$PROBE"
}

_healthy() {
    local URL=${checks%/*}
    _respond "$checks" || return 1
    # shellcheck disable=SC2086
    case $name in
        galera) ;;
        rabbitmq) _all_active "${units[@]}" && rabbitmq-diagnostics --quiet check_running ;;
        corosync) corosync-quorumtool -s >/dev/null ;;
        memcached) (_memcached_answers) ;;
        ceph) _all_active "${units[@]}" && _ceph_is_clean ;;
        keystone) URL=$(KEYSTONE=$URL token $LOGIN) || { printf '%s\n' "$URL" && return 1; } ;;
        *) _all_active "${units[@]}" && { [ -z "$OWNER" ] || listing; } ;;
    esac
}

# Pacemaker runs some services on only one node, and none on a node in standby.
_runs_elsewhere() { [ -n "$managed" ] && stopped_here "$name"; }

await_healthy() { _runs_elsewhere || retry_until "$HEALTH_TIMEOUT" "$name to be healthy" _healthy; }

may_restart() {
    local said
    case $name in
        galera) retry_until "$HEALTH_TIMEOUT" "the other Galera members, before this one restarts" _respond "$peers" ;;
        rabbitmq)
            [ -z "$peers" ] || ! systemctl is-active --quiet "${units[@]}" ||
                retry_until "$HEALTH_TIMEOUT" "a quorum of RabbitMQ without this member" _rabbitmq_can_spare
            ;;
        haproxy) said=$(haproxy -c -f /etc/haproxy/haproxy.cfg -f "$ENTERED" 2>&1) || fail "$(grep -m 2 ALERT <<<"$said")" ;;
        keepalived) said=$(keepalived -t -f /etc/keepalived/keepalived.conf 2>&1) || fail "keepalived refuses its configuration: $said" ;;
        ceph) retry_until "$START_TIMEOUT" "three copies of every object, before this member restarts" _ceph_is_clean ;;
        corosync) said=$(corosync -t 2>&1) || fail "corosync refuses its configuration: $said" ;;
    esac
}

_rabbitmq_can_spare() {
    local peer
    for peer in $peers; do (exec 5<>"/dev/tcp/$peer") || return 1; done
    rabbitmq-queues --quiet check_if_node_is_quorum_critical
}

_last_error() { # SINCE UNIT
    { [ "$name" != galera ] || tail -n 400 /var/log/mysql/error.log; journalctl -q -o cat --since "@$1" -u "$2"; } |
        grep -E '\[ERROR\]|ERROR.*(Error|Exception): |CRITICAL|\[error\].* - |^[a-z_.]*[A-Z][a-z]+[A-Z][A-Za-z]*: ' | grep -Ev 'Aborting|got signal' | tail -n 1 | cut -c -300 || :
}

# Units restart after a failure, so a blocking start might never return.
_await_units() { # SINCE
    local unit state
    for unit in "${units[@]}"; do
        while state=$(systemctl show -p ActiveState,Job,NRestarts,Result "$unit"); do
            [[ $state != *ActiveState=active* || $state =~ Job=[0-9] ]] || break
            if [[ $state =~ NRestarts=[1-9] ]] || [[ $state == *=failed* && ! $state =~ Job=[0-9] ]]; then
                fail "$unit did not start: $(_last_error "$1" "$unit"); see journalctl -u $unit"
            fi
            ((EPOCHSECONDS - $1 < START_TIMEOUT)) || fail "waited $START_TIMEOUT s for $unit to start; see journalctl -u $unit"
            sleep 0.1
        done
    done
}

_failures() { crm_failcount --query --quiet --resource "$name" --node "$HOSTNAME"; }

_started_or_failed() { [ "$(_failures)" != 0 ] || _healthy; }

_stop_member() (
    if [ "$name" = galera ]; then
        trap 'rm -f "$DRAINING"' EXIT
        install -D -m 0644 /dev/null "$DRAINING"
        sleep "$EXCLUSION"
    fi
    if [ -n "$managed" ]; then cycle_instance "$name-clone"; else systemctl stop "${units[@]}"; fi
)

_forget_failures() {
    [ -z "$managed" ] || [ "$(_failures)" = 0 ] || crm_resource --cleanup --resource "$name" --node "$HOSTNAME"
}

# _dependents UNIT...: the units that were active before the change and require these, also indirectly. systemd stops them
# along with these, but does not start them again.
_dependents() {
    local unit
    for unit in $(systemctl show -P RequiredBy "$@"); do
        # shellcheck disable=SC2154
        if [[ " ${active[*]} " == *" $unit "* ]]; then printf '%s ' "$unit" && _dependents "$unit"; fi
    done
}

_restart_units() {
    local since=$EPOCHSECONDS
    # shellcheck disable=SC2207
    local units=("${units[@]}" $(_dependents "${units[@]}"))
    systemctl stop "${units[@]}"
    # uwsgi accepts connections while it loads, so HAProxy should see the closed port first. An edit of code skips this
    # pause: there the user waits for the result.
    if [[ $name != galera && -n $checks && -n $peers ]] && grep -qv /dist-packages/ "$OWN/stale"; then sleep "$EXCLUSION"; fi
    systemctl reset-failed "${units[@]}" || :
    systemctl start --no-block "${units[@]}"
    _await_units "$since"
}

_restart_member() {
    local since=$EPOCHSECONDS
    end_maintenance
    _stop_member
    if [ -n "$managed" ]; then
        _forget_failures
        retry_until "$START_TIMEOUT" "Pacemaker to start $name" _started_or_failed
        _healthy || fail "$name did not start: $(_last_error "$since" "${units[0]}"); see ./halab logs $HOSTNAME"
    else
        # A lone member has no cluster to join.
        [ "$name$peers" != galera ] || printf '_WSREP_NEW_CLUSTER=--wsrep-new-cluster\n' >/run/mysqld/wsrep-new-cluster
        _restart_units
    fi
}

_reload_corosync() {
    local log=/var/log/corosync/corosync.log size option
    size=$(stat -c %s $log)
    corosync-cfgtool -R || fail "corosync refused its configuration; see $log"
    sleep 1
    tail -c "+$size" $log | sed -n "s/.*entry '\(.*\)' in corosync.conf cannot be changed at run-time.*/\1/p" |
        while read -r option; do
            note "settings.corosync.$option is in force only after ./halab node reboot of each member"
        done
}

_restart_ceph() {
    _restart_units
    # The managers report placement groups as clean until the OSDs' next report.
    sleep 15
    retry_until "$START_TIMEOUT" "three copies of every object" _ceph_is_clean
}

# Pacemaker would take the restart of its unit for a failure. It does not monitor a node that is in maintenance.
# After a failure the maintenance lasts until the rollback, so that Pacemaker does not move the service meanwhile.
_restart_unmonitored() {
    begin_maintenance
    _restart_units
    end_maintenance
}

begin_maintenance() {
    [ -d "$OWN" ] || install -d -m 0700 "$OWN"
    : >"$OWN/maintenance"
    crm_attribute --node "$HOSTNAME" --name maintenance --lifetime reboot --update true
    crm_resource --wait --timeout 30s || :
}

end_maintenance() {
    [ -e "$OWN/maintenance" ] || return 0
    crm_attribute --node "$HOSTNAME" --name maintenance --lifetime reboot --delete
    rm "$OWN/maintenance"
}

# restart_service [after-failure]
restart_service() {
    if [ -z "${1:-}" ] && _runs_elsewhere; then return; fi
    case $name in
        corosync) _reload_corosync ;;
        haproxy) systemctl reload-or-restart haproxy || fail "HAProxy did not reload; see journalctl -u haproxy" ;;
        keepalived) systemctl reload-or-restart keepalived || fail "keepalived did not reload; see journalctl -u keepalived" ;;
        ceph) _restart_ceph ;;
        galera | rabbitmq) _restart_member ;;
        *)
            # uwsgi ignores SIGTERM while it loads its application, which a failing unit does again and again.
            [ -z "${1:-}" ] || _all_active "${units[@]}" || systemctl kill --signal=KILL "${units[@]}" || :
            if [ -n "$managed" ]; then _restart_unmonitored; else _restart_units; fi
            ;;
    esac
    [ -z "${1:-}" ] || _forget_failures
    retry_until "$HEALTH_TIMEOUT" "$name to be healthy" _healthy
    # With two peers, one of them serves while the next node restarts.
    if [ "$name" = galera ] || [[ -n $checks && -n $peers && $peers != *' '* ]]; then sleep "$ADMISSION"; fi
}
