# shellcheck shell=bash
# `up --repair` on one node, after the functions of pacemaker.sh. put_back: FILES (path:owner:group:mode ...), OVERRIDES
# (files), UNMASK, ENABLE, DISABLE, STALE (unit:how ...), KEPT (a folder); start_units: START; renew: UNIT, HOW, RESOURCE;
# cib: MEMBERS, REMOTES.

# A file for each unit that runs with what was edited. It outlasts a repair that is interrupted, but not a reboot.
STALE_UNITS=/run/halab/stale

keep() { # PATH: a copy in KEPT, since somebody wrote it
    [ -f "$1" ] || return 0
    (umask 077 && mkdir -p "$KEPT${1%/*}" && cat "$1" >"$KEPT$1")
}

put_file_back() { # PATH OWNER GROUP MODE
    local copy=$PLACED/files/${1//\//%} temporary
    [ -f "$copy" ] || fail "the copy of $1 is missing from $PLACED; run ./halab replace $HOSTNAME"
    if cmp -s "$copy" "$1"; then
        _settle "$@"
        return
    fi
    keep "$1"
    _temporary "$1"
    cp "$copy" "$temporary"
    _place "$@" "$temporary"
}

# Files that no unit reads at its start, or only at a boot.
apply() {
    case $1 in
        /etc/sysctl.d/*) sysctl -q -p "$1" ;;
        /etc/exports*) if systemctl is-active --quiet nfs-server; then exportfs -ra; fi ;;
        /etc/corosync/corosync.conf) if systemctl is-active --quiet corosync; then corosync-cfgtool -R; fi ;;
    esac
}

put_back() {
    local entry unit path owner group mode
    mkdir -p "$STALE_UNITS"
    for entry in $STALE; do
        unit=${entry%:*}
        # A restart that is due is not replaced by a reload.
        _holds "$STALE_UNITS/$unit" restart || printf '%s' "${entry##*:}" >"$STALE_UNITS/$unit"
    done
    for unit in $UNMASK; do
        systemctl --no-reload unmask "$unit"
        systemctl --no-reload --runtime unmask "$unit"
    done
    for entry in $FILES; do
        IFS=: read -r path owner group mode <<<"$entry"
        put_file_back "$path" "$owner" "$group" "$mode"
        apply "$path"
    done
    while IFS= read -r path; do
        [ -z "$path" ] || { keep "$path" && rm "$path"; }
    done <<<"$OVERRIDES"
    for unit in $ENABLE; do systemctl --no-reload enable "$unit"; done
    for unit in $DISABLE; do systemctl --no-reload disable "$unit"; done
    [ -z "$UNMASK$OVERRIDES$ENABLE$DISABLE" ] || : >"$UNITS_CHANGED"
    reload_units
}

start_units() {
    # shellcheck disable=SC2086
    systemctl reset-failed $START || :
    # shellcheck disable=SC2086
    systemctl start $START || fail "not all of $START started; see ./halab logs $HOSTNAME"
}

# RESOURCE: Pacemaker's, where a restart by systemd would be a failure of the database or the broker.
renew() {
    if [ -n "$RESOURCE" ]; then
        if ! stopped_here "$RESOURCE"; then
            restart_instance "$RESOURCE"
            say "restarted $RESOURCE"
        fi
    elif systemctl is-active --quiet "$UNIT"; then
        systemctl "$HOW" "$UNIT" || fail "$UNIT did not $HOW; see journalctl -u $UNIT"
        say "${HOW}ed $UNIT"
    fi
    rm -f "$STALE_UNITS/$UNIT"
}

cib() {
    retry_until 300 "a cluster of $MEMBERS" formed
    await_rebuilt
    with_lock cib push_difference repair
}
