# shellcheck shell=bash
# The user's changes on one node, after files/api.sh and restart.sh. prepare: CHECK (whether this node checks the options).

_warn() { # COMMAND: of node/__main__.py
    local said line
    said=$(own "$1" 2>"$OWN/error") || fail "$(<"$OWN/error")"
    [ -z "$said" ] || while IFS= read -r line; do note "$line"; done <<<"$said"
}

_is_new() {
    local step
    for step in "$HALAB_LOG"/*.log "$PLACED"/steps/*; do
        [[ ${step##*/} =~ ^(machine|own)\. ]] || return 1
    done
}

# A new node gets the changes before its services first start. On any other node they wait for `apply`.
prepare() {
    local said
    chmod 0700 "$OWN"
    if _is_new; then : >"$OWN/new"; fi
    _warn unpack
    if [ -e "$OWN/new" ]; then
        said=$(_place_changes wanted 2>&1) || fail "$said"
        if _is_new; then : >"$OWN/stale"; fi
    fi
    [ -z "$CHECK" ] || _warn check
    say "own changes: prepared"
}

_place_changes() {
    own place "$1" || return 1
    if grep -q /systemd/system/ "$OWN/stale"; then systemctl daemon-reload; fi
}

_run_script() {
    local lines line
    (cd /root && timeout -k 10 1800 "$1") 3>&- 4>&- || fail "the script ended with exit code $?"
    mapfile -t lines < <(own services all)
    for line in "${lines[@]}"; do with_service "$line" await_healthy; done
}

# Pacemaker stops the services that depend on a restarted service.
_await_others() {
    if _all_active "${active[@]}"; then return; fi
    retry_until "$START_TIMEOUT" "the node's other services" _all_active "${active[@]}"
    sleep "$ADMISSION"
}

_change() {
    local said lines line script
    said=$(_place_changes wanted 2>&1) || fail "$said"
    mapfile -t lines < <(own services stale)
    for line in "${lines[@]}"; do
        with_service "$line" may_restart
        printf '%s\n' "$line" >>"$OWN/restarted"
        with_service "$line" restart_service
    done
    _await_others
    if [ -n "$SCRIPT" ] && script=$(own script) && [ -n "$script" ]; then _run_script "$script"; fi
}

_roll_back() {
    local lines line status=0
    _place_changes healthy
    mapfile -t lines <"$OWN/restarted"
    for line in "${lines[@]}"; do (with_service "$line" restart_service after-failure) || status=1; done
    ((status == 0))
    _await_others
    : >"$OWN/stale"
}

# _attempt FUNCTION: sets `problem` if it fails. As a condition, the function would run without set -e.
_attempt() {
    set +e
    (set -e && "$1") 4>"$OWN/error"
    local status=$?
    set -e
    problem=$(sed -e '/^note: /d' -e "s/^$HALAB_STEP: //" "$OWN/error")
    grep '^note: ' "$OWN/error" >&4 || :
    if ((status)); then problem=${problem:-exit code $status}; else problem=; fi
}

# UNITS (those that have to stay active), SCRIPT (whether the role has one).
apply() {
    local problem seen paths path unit active=()
    for unit in $UNITS; do
        if [ -d "/sys/fs/cgroup/system.slice/$unit" ]; then active+=("$unit"); fi
    done
    : >"$OWN/restarted"
    trap end_maintenance EXIT
    _attempt _change
    if [ -n "$problem" ]; then
        seen="$(own keys): $problem"
        [ ! -e "$OWN/new" ] || fail "$seen"
        _attempt _roll_back
        [ -z "$problem" ] || fail "$seen"$'\n'"The rollback of $HOSTNAME failed too: $problem"
        fail "$seen"$'\n'"$HOSTNAME was rolled back, and the nodes after it were not changed."
    fi
    paths=$(own accept)
    for path in $paths; do _record file "$path" "$(stat -c '%U %G %04a' "$path")"; done
    rm -f "$OWN"/{new,stale}
    seen=$(cut -d '|' -f 1 "$OWN/restarted")
    say "own changes: applied${seen:+; healthy again: ${seen//$'\n'/, }}"
}
