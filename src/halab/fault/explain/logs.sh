# shellcheck shell=bash
# What a node tells before and after a scenario, as lines of `key value`.
set -u

# These write only to files; corosync, and MariaDB under Pacemaker, in whole seconds. The journal stamps them precisely.
FILES=(/var/log/corosync/corosync.log /var/log/mysql/error.log /var/log/openvswitch/ovs-vswitchd.log)
FORWARDER=halab-events
FIELDS=MESSAGE,SYSLOG_IDENTIFIER

state() {
    echo "boot $(tr -d - </proc/sys/kernel/random/boot_id)"
    [[ -S /run/haproxy/admin.sock ]] || return 0
    timeout 10 socat stdio /run/haproxy/admin.sock <<<'show info; show stat -1 2 -1' | sed 's/^/haproxy /'
}

clock() { echo "${EPOCHREALTIME/,/.}"; }

start_forwarder() {
    local file present=()
    for file in "${FILES[@]}"; do
        if [[ -f $file ]]; then present+=("$file"); fi
    done
    ((${#present[@]})) || return 0
    # The limit ends it after a halab that was killed. A container's file system is polled.
    systemd-run --quiet --collect --unit="$FORWARDER" --property=RuntimeMaxSec=1d --property=SuccessExitStatus=TERM \
        --property=SyslogIdentifier="$FORWARDER" tail --quiet --lines=0 --sleep-interval=0.05 -F "${present[@]}"
}

begin() {
    local file
    state
    systemctl list-units --type=service --state=running --plain --no-legend | sed 's/^/running /; s/\.service .*//'
    for file in "${FILES[@]}"; do
        [[ -f $file ]] || continue
        echo "size $file $(stat --format=%s "$file")"
    done
    systemctl stop "$FORWARDER" 2>/dev/null
    start_forwarder
}

# The lines since SINCE that match EVENTS. It waits up to WAIT seconds for one. SEEN has words BOOT=COUNT: the first
# so many lines of that boot are left out.
follow() {
    local line word boot patience=$WAIT boot_id='"_BOOT_ID" ?: ?"([[:alnum:]]+)"'
    local -A skipped=()
    for word in $SEEN; do skipped[${word%=*}]=${word#*=}; done
    # A restart has ended the forwarder.
    systemctl is-active --quiet "$FORWARDER" || start_forwarder
    exec 3< <(exec timeout "$WAIT" journalctl --quiet --all --output=json --output-fields="$FIELDS" --merge --follow \
        --no-tail --since="@$SINCE" --grep="$EVENTS" --case-sensitive=true 2>/dev/null </dev/null)
    while read -r -t "$patience" -u 3 line; do
        boot=torn
        if [[ $line =~ $boot_id ]]; then boot=${BASH_REMATCH[1]}; fi
        if ((${skipped[$boot]:-0} > 0)); then
            skipped[$boot]=$((${skipped[$boot]} - 1))
            continue
        fi
        echo "journal $line"
        patience=0.002
    done
    kill $! 2>/dev/null || true
}

journal() { # PATTERN MOST
    journalctl --quiet --all --output=json --output-fields="$FIELDS" --since="@$SINCE" --grep="$1" \
        --case-sensitive=true | head --lines="$2" | sed 's/^/journal /'
}

# SINCE: seconds since 1970. SIZES: the lines `FILE SIZE` of `begin`. EVENTS, ERRORS: patterns, each with its MOST_ lines.
end() {
    local file size
    systemctl stop "$FORWARDER" 2>/dev/null
    state
    journal "$EVENTS" "$MOST_EVENTS"
    journal "$ERRORS" "$MOST_ERRORS"
    # A restart has ended the forwarder.
    while read -r file size; do
        [[ -f $file ]] || continue
        (($(stat --format=%s "$file") >= size)) || size=0
        tail --bytes="+$((size + 1))" "$file" | grep --text --perl-regexp --max-count="$MOST_EVENTS" "$EVENTS" |
            sed 's/^/file /'
    done <<<"$SIZES"
    echo 'complete yes'
}

abandon() { systemctl stop "$FORWARDER" 2>/dev/null || true; }
