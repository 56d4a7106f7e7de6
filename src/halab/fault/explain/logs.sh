# shellcheck shell=bash
# What a node tells before and after a scenario, as lines of `key value`.
set -u

# corosync, and MariaDB under Pacemaker, write only to files, in whole seconds. The journal stamps their lines precisely.
FILES=(/var/log/corosync/corosync.log /var/log/mysql/error.log)
FORWARDER=halab-events
FIELDS=MESSAGE,SYSLOG_IDENTIFIER

state() {
    echo "boot $(tr -d - </proc/sys/kernel/random/boot_id)"
    [[ -S /run/haproxy/admin.sock ]] || return 0
    timeout 10 socat stdio /run/haproxy/admin.sock <<<'show info; show stat -1 2 -1' | sed 's/^/haproxy /'
}

clock() { echo "${EPOCHREALTIME/,/.}"; }

begin() {
    local file present=()
    state
    systemctl list-units --type=service --state=running --plain --no-legend | sed 's/^/running /; s/\.service .*//'
    for file in "${FILES[@]}"; do
        [[ -f $file ]] || continue
        present+=("$file")
        echo "size $file $(stat --format=%s "$file")"
    done
    ((${#present[@]})) || return 0
    systemctl stop "$FORWARDER" 2>/dev/null
    # The limit ends it after a halab that was killed. A container's file system is polled.
    systemd-run --quiet --collect --unit="$FORWARDER" --property=RuntimeMaxSec=1d --property=SuccessExitStatus=TERM \
        --property=SyslogIdentifier="$FORWARDER" tail --quiet --lines=0 --sleep-interval=0.05 -F "${present[@]}"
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
