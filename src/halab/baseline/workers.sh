# shellcheck shell=bash
# Ends and starts the workers of one node for a reset. STOPPED: units that stay down until they are started.
# WATCHED: units that run only where Pacemaker or an operator wants them. To them, a killed unit is one that restarts.
# hold, release: UNIT. drop_messages: HOSTS (RabbitMQ's virtual hosts).
set -euo pipefail

is_wanted() { [[ $(systemctl show -P ActiveState "$1") == @(active|activating) ]]; }

# A worker that is asked to stop would first finish its work, which is to be dropped.
kill_unit() {
    local process
    process=$(systemctl show -P MainPID "$1")
    [ "$process" != 0 ] || return 0
    systemctl kill --signal KILL "$1" || :
    while [ "$(systemctl show -P MainPID "$1")" = "$process" ]; do sleep 0.02; done
}

end_workers() {
    local unit
    for unit in $STOPPED $WATCHED; do kill_unit "$unit"; done
    # shellcheck disable=SC2086
    [ -z "$STOPPED" ] || systemctl stop $STOPPED
}

start_workers() {
    local unit units=$STOPPED
    for unit in $WATCHED; do
        is_wanted "$unit" || continue
        # One that is back already may have read what has been put back since.
        kill_unit "$unit"
        units+=" $unit"
    done
    # shellcheck disable=SC2086
    [ -z "$units" ] || systemctl start $units
    echo "$units"
}

# Its children would go on with what they have read before.
hold() {
    local main
    main=$(systemctl show -P MainPID "$UNIT")
    [ "$main" != 0 ] || return 0
    systemctl kill --signal STOP "$UNIT"
    { grep -vx "$main" "/sys/fs/cgroup$(systemctl show -P ControlGroup "$UNIT")/cgroup.procs" || :; } | xargs -r kill -KILL
}

release() { ! is_wanted "$UNIT" || systemctl kill --signal CONT "$UNIT"; }

# Names and attributes; the contents of open files stay.
forget_files() { ! grep -q ' nfs4 ' /proc/mounts || echo 2 >/proc/sys/vm/drop_caches; }

drop_messages() {
    rabbitmqctl eval "[rabbit_amqqueue:purge(Queue) || Host <- string:lexemes(<<\"$HOSTS\">>, \" \"),
        Queue <- rabbit_amqqueue:list(Host)], ok." >/dev/null
}
