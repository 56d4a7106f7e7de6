# shellcheck shell=bash
# An upgrade to BUILD on one node, after api.sh, restart.sh and release.sh. All actions have restart.sh's variables and
# DATABASE_HOST. run_commands: OWNER, PHASE, COMMANDS (a line each); switch and unpin: PROJECT, LINE (of programs.py);
# refuse_former_nodes: OWNER, NODES (those of the stack), ROLES (of all nodes that there can be);
# refuse_full_compute: OWNER, GROWTH (MiB by which the daemons grow);
# drain_compute and admit_compute, on a controller: COMPUTE, NOVA (its URL), ALONE (whether there is no other compute).
# restart.sh's with_service sets name, managed, units, checks and peers.
# shellcheck disable=SC2154

# Seconds to wait for what a fault has taken away: a fenced node's boot, or the database's recovery.
PATIENCE=$((5 * START_TIMEOUT))
# Seconds for the requests or the work that a drained service has under way.
LAST_REQUESTS=$HEALTH_TIMEOUT
# The reason that nova shows for a compute which these steps have disabled.
DISABLED='halab upgrades this compute'

is_done() { [ -e "$HALAB_DIR/applied/$HALAB_STEP" ] && [ "$(<"$HALAB_DIR/applied/$HALAB_STEP")" = "$BUILD" ]; }

note_done() { mkdir -p "$HALAB_DIR/applied" && printf '%s' "$BUILD" >"$HALAB_DIR/applied/$HALAB_STEP"; }

# A step goes on when halab is killed or loses its connection. The next attempt waits here until it has ended.
take_turn() {
    exec 8>/run/halab-upgrade.lock
    flock -w "$PATIENCE" 8 || fail "waited $PATIENCE s for an earlier attempt on this node; see $HALAB_LOG/upgrade-*"
}

await_database() { retry_until "$PATIENCE" "the database $1" database "$1" "${1^^}_DB" -e 'SELECT 1'; } # NAME

# The name and the details of each failed check in the table of an upgrade check, whose cells may have several lines.
_failed_checks() {
    awk '
        function flush() { if (cell ~ /Result: Failure/) { sub(/ Result: Failure/, "", cell); printf "%s%s", gap, cell; gap = "; " } cell = "" }
        /^\+-/ { flush(); next }
        /^\|/ { gsub(/^\| *| *\|$/, ""); if ($0 != "") cell = cell (cell ? " " : "") $0 }
        END { flush() }' | sed 's/Check: /the check "/g; s/ Details: /" failed: /g'
}

# _problem OUTPUT: the checks that failed; or else the migration that failed, if any, and the last error.
_problem() {
    local migration error
    error=$(_failed_checks <<<"$1")
    if [ -n "$error" ]; then
        printf '%s' "${error:0:900}"
        return
    fi
    migration=$(grep -oE '/versions/[^"]+\.py' <<<"$1" | tail -n 1) || :
    error=$(grep -E '(Error|Exception)[A-Za-z]*: ' <<<"$1" | tail -n 1) || error=$(tail -n 1 <<<"$1")
    printf '%s%s' "${migration:+in the migration ${migration##*/}: }" "${error:0:300}"
}

# _run_command WORD...: with the new build. A command is repeated only if the database went away under it.
_run_command() {
    local output status attempt
    for attempt in 1 2 3; do
        await_database "$OWNER"
        status=0
        output=$(IN_RELEASE=$RELEASES/$BUILD as_user nice "$@" 2>&1 8>&-) || status=$?
        printf '%s (attempt %s)\n%s\n' "$*" "$attempt" "$output"
        # An upgrade check exits with 1 for its warnings.
        if ((status == 0)) || [[ $status = 1 && $output == *'Upgrade Check Results'* ]]; then return; fi
        [[ $output =~ DBConnectionError|DBDeadlock|Lost\ connection|WSREP ]] || break
    done
    fail "$* ended with exit code $status: $(_problem "$output"); $OWNER keeps serving with the code that it had"
}

run_commands() {
    local command
    take_turn
    if ! is_done; then
        while read -r command; do
            # shellcheck disable=SC2086
            _run_command $command </dev/null
        done <<<"$COMMANDS"
        note_done
    fi
    say "upgrade: $OWNER: $PHASE done"
}

# The row of a removed node keeps the RPC versions pinned, and the next release refuses it after its schemas have changed.
refuse_former_nodes() {
    local hosts host former=()
    if ! is_done && [ "$(release_folder)" != "$RELEASES/$BUILD" ]; then
        await_database "$OWNER"
        hosts=$(database "$OWNER" "${OWNER^^}_DB" -e 'SELECT DISTINCT host FROM services WHERE deleted = 0 ORDER BY 1')
        for host in $hosts; do
            if [[ $host =~ ^(${ROLES// /|})-[0-9]+$ && " $NODES " != *" $host "* ]]; then former+=("$host"); fi
        done
        ((${#former[@]} == 0)) || fail "$OWNER still lists ${former[*]}, which the stack no longer has;" \
            "with the former release in the stack file, ./halab up --repair removes that"
        note_done
    fi
    say "upgrade: $OWNER lists no former node"
}

# In MiB. A container's MemAvailable leaves out the page cache, and its AnonPages are those of the host.
_unclaimed_memory() {
    awk '/^MemTotal:/ { kib += $2 } /^(Active\(anon\)|Inactive\(anon\)|Unevictable):/ { kib -= $2 }
        END { print int(kib / 1024) }' /proc/meminfo
}

# The kernel would make room for the larger daemons by killing an instance.
refuse_full_compute() {
    local room
    if ! is_done && [ "$(release_folder)" != "$RELEASES/$BUILD" ] && pgrep qemu-system >/dev/null; then
        room=$(_unclaimed_memory)
        ((room >= GROWTH)) || fail "the instances of $HOSTNAME leave $room MiB, and the new release's daemons take" \
            "$GROWTH MiB more; migrate or stop some, or raise roles.compute.memory with the former release"
    fi
    note_done
    say "upgrade: $HOSTNAME has memory for the new daemons"
}

identify_switches() {
    retry_until "$PATIENCE" "OVN's logical switches to get the ids of their networks" "$PROGRAM"
    say "upgrade: every logical switch has the id of its network"
}

_draining_files() {
    local unit
    for unit in "${units[@]}"; do printf '%s\n' "$DRAINING.${unit%.service}"; done
}

_no_requests() {
    local address=${checks#*//} open
    open=$(ss -Htn state established src "${address%%/*}")
    [ -z "$open" ]
}

# HAProxy stops sending requests here, and those under way end. An API without peers stays in service until it stops.
_drain() {
    local file began
    [ -n "$peers" ] || return 0
    retry_until "$PATIENCE" "$name on the other nodes, before this one restarts" _respond "$peers"
    for file in $(_draining_files); do install -D -m 0644 /dev/null "$file"; done
    sleep "$EXCLUSION"
    began=$SECONDS
    until _no_requests; do
        if ((SECONDS - began >= LAST_REQUESTS)); then
            note "$name on $HOSTNAME still had requests after $LAST_REQUESTS s, which its restart cuts off"
            return
        fi
        sleep 0.1
    done
}

# shellcheck disable=SC2046
_undrain() { rm -f $(_draining_files); }

# A request that needs the database and the policy, so that the first requests of clients find both loaded.
_answers_here() {
    local URL=${checks%/*} token
    if [ "$name" != keystone ]; then
        listing
        return
    fi
    # shellcheck disable=SC2086
    token=$(KEYSTONE=$URL token $LOGIN) || { printf '%s\n' "$token" && return 1; }
    printf 'X-Auth-Token: %s\n' "$token" | curl -sS -f -o /dev/null --max-time 60 -H @- "$URL/v3/domains?name=Default"
}

# A job that ignores dependencies leaves the service's other units alone.
_stop_units() { systemctl stop --job-mode=ignore-dependencies "${units[@]}"; }

_start_units() {
    local since=$EPOCHSECONDS
    reload_units
    systemctl reset-failed "${units[@]}" || :
    systemctl start --no-block "${units[@]}"
    _await_units "$since"
    [ -z "$checks" ] || retry_until "$START_TIMEOUT" "an answer of $name on $HOSTNAME" _answers_here
}

# _cycle: drains and stops the units, and starts them with BUILD.
_cycle() {
    _drain
    [ -z "$managed" ] || begin_maintenance
    _stop_units
    use_build "$BUILD" "$PROJECT" "${units[@]}"
    _start_units
}

# _go_back BUILD: after a failure the units serve again, with the build that they had.
_go_back() {
    [ "$(build_of "${units[0]}")" != "$1" ] || return 0
    systemctl kill --signal=KILL "${units[@]}" || :
    _stop_units
    use_build "$1" "$PROJECT" "${units[@]}"
    _start_units
    printf '%s on %s runs %s again.\n' "$name" "$HOSTNAME" "${1:-the packages of Debian}" >&4
}

_restart() {
    local previous status
    previous=$(build_of "${units[0]}")
    trap '_undrain; end_maintenance' EXIT
    if _is_waiting; then
        use_build "$BUILD" "$PROJECT" "${units[@]}"
        reload_units
        return
    fi
    # As a condition, the function would run without set -e.
    set +e
    (set -e && _cycle)
    status=$?
    set -e
    if ((status)); then
        _go_back "$previous"
        exit "$status"
    fi
    _undrain
    end_maintenance
    retry_until "$START_TIMEOUT" "$name to be healthy" _all_active "${units[@]}"
    [ -z "$peers" ] || sleep "$ADMISSION"
}

# Whether another node runs the service instead of this one. An attempt that was cut off has stopped the units itself.
_is_waiting() {
    if [ -n "$managed" ]; then
        ! crm_attribute --quiet --node "$HOSTNAME" --name maintenance --lifetime reboot --query && stopped_here "$name"
    else
        [ "$name" = cinder-volume ] && ! systemctl is-enabled --quiet "${units[0]}" && ! _all_active "${units[0]}"
    fi
}

# The trap needs the service's variables until the shell ends, so each action is a subshell of its own.
_switch() (
    # After a reboot in the middle of an attempt, the units have started with the new build by themselves.
    if [ "$(build_of "${units[-1]}")" != "$BUILD" ] || [ -e "$DRAINING.${units[0]%.service}" ]; then _restart; fi
    say "upgrade: $name runs $BUILD"
)

_unpin() (
    if ! is_done; then
        _restart
        note_done
    fi
    say "upgrade: $name speaks its own RPC version"
)

switch() {
    take_turn
    with_service "$LINE" _switch
}

unpin() {
    take_turn
    with_service "$LINE" _unpin
}

_ask_nova_database() { database nova NOVA_DB -e "$1"; } # STATEMENT

_disabled_for() {
    _ask_nova_database "SELECT IF(disabled, COALESCE(disabled_reason, 'no reason'), '') FROM services
        WHERE deleted = 0 AND \`binary\` = 'nova-compute' AND host = '$COMPUTE'"
}

_set_compute() { # ACTION [MORE OF THE BODY]
    local token
    # shellcheck disable=SC2086
    token=$(token $LOGIN) || { printf '%s\n' "$token" && return 1; }
    printf 'X-Auth-Token: %s\n' "$token" | curl -sS -f -o /dev/null --max-time 120 --cacert "$CA_FILE" -H @- -X PUT \
        --json "{\"host\": \"$COMPUTE\", \"binary\": \"nova-compute\"${2:-}}" "$NOVA/os-services/$1"
}

_compute_is_idle() {
    local busy
    busy=$(_ask_nova_database "SELECT COUNT(*) FROM instances WHERE deleted = 0 AND (host = '$COMPUTE' OR host IS NULL)
        AND (task_state IS NOT NULL OR vm_state = 'building') AND updated_at > UTC_TIMESTAMP() - INTERVAL 10 MINUTE")
    [ "$busy" = 0 ]
}

# A compute that its operator has disabled stays so.
drain_compute() {
    local began=$SECONDS
    if is_done; then
        say "upgrade: $COMPUTE was drained before"
        return
    fi
    await_database nova
    if [ -z "$ALONE" ] && [ -z "$(_disabled_for)" ]; then
        retry_until "$PATIENCE" "nova to disable $COMPUTE" _set_compute disable-log-reason ", \"disabled_reason\": \"$DISABLED\""
    fi
    until _compute_is_idle; do
        if ((SECONDS - began >= START_TIMEOUT)); then
            note "$COMPUTE still works on servers after $START_TIMEOUT s; its restart may fail them"
            break
        fi
        sleep 1
    done
    note_done
    say "upgrade: $COMPUTE is drained"
}

_has_reported() { # SINCE
    local seen
    seen=$(_ask_nova_database "SELECT COUNT(*) FROM services WHERE deleted = 0 AND \`binary\` = 'nova-compute'
        AND host = '$COMPUTE' AND last_seen_up > '$1'") || return 1
    printf 'reports of %s since %s: %s\n' "$COMPUTE" "$1" "$seen"
    ((seen))
}

# Not every release tells systemd when nova-compute is up, so this waits for its first report.
admit_compute() {
    await_database nova
    is_done || retry_until "$PATIENCE" "$COMPUTE to report to nova" _has_reported "$(date -u '+%F %T')"
    if [ "$(_disabled_for)" = "$DISABLED" ]; then retry_until "$PATIENCE" "nova to enable $COMPUTE" _set_compute enable; fi
    note_done
    say "upgrade: $COMPUTE is no longer drained"
}
