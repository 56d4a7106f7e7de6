# shellcheck shell=bash
# What gray faults do on a node. The node undoes each by itself after LASTS seconds, whatever becomes of halab.
# LOSS (percent), DELAY (milliseconds), JUMP (hours), PORT (RabbitMQ's), UNDO (a name for the units that undo it).
set -eu

later() {
    systemd-run --quiet --collect --unit="$UNDO" --service-type=oneshot --on-active="$LASTS" \
        --timer-property=AccuracySec=100ms -- "$@"
}

# Runs now what `later` has scheduled. Its units are gone if it has run already.
undo() {
    if systemctl is-active --quiet "$UNDO.timer"; then systemctl start "$UNDO.service" || :; fi
    systemctl stop "$UNDO.timer" 2>/dev/null || :
}

# The file has no name, so its room comes free when this shell ends.
fill_disk() {
    local file
    file=$(mktemp --tmpdir=/var/lib)
    exec 5>>"$file"
    rm "$file"
    # Both end when there is no more room.
    fallocate --length "$(df --output=size --block-size=1 / | tail -n 1)" /dev/fd/5 || true
    cat /dev/zero >&5 || true
    sleep "$LASTS"
}

impair_network() {
    later tc qdisc delete dev eth0 root
    tc qdisc add dev eth0 root netem loss "$LOSS%" delay "${DELAY}ms"
}

jump_clock() {
    date --set="+$JUMP hours"
    later date --set="-$JUMP hours"
}

hang() { # UNIT
    later systemctl kill --signal=CONT "$1"
    systemctl kill --signal=STOP "$1"
}

# A constraint with an id of its own: `crm_resource --clear` would also remove the user's.
ban() { # RESOURCE NODE
    local constraint="<rsc_location id=\"$UNDO\" rsc=\"$1\" node=\"$2\" score=\"-INFINITY\"/>"
    later cibadmin --delete --scope constraints --xml-text "$constraint"
    cibadmin --create --scope constraints --xml-text "$constraint"
}

stop_keepalived() {
    later systemctl start keepalived
    systemctl stop keepalived
}

restart_rabbitmq() {
    systemctl stop rabbitmq-server
    systemctl start --no-block rabbitmq-server
    until [[ -n $(ss -Htn state listening "sport = :$PORT") ]]; do sleep 0.5; done
}
