# shellcheck shell=bash
# Sourced, as text, ahead of every recipe. Output of an action goes to a file on the node; stdout carries one line.

HALAB_DIR=/var/lib/halab
HALAB_LOG=/var/log/halab
SECRETS=/etc/halab/secrets.env
# What `status --drift` compares the node with, in format 1: a copy of each placed file in files/, and in steps/ the
# lines that each step wrote with `_record`.
PLACED=$HALAB_DIR/placed-1
# The user's own changes (own/node/disk.py).
OWN=$HALAB_DIR/own-1
# A folder for each build of OpenStack from wheels, and by project a link to the one that it runs (upgrade/release.sh).
export RELEASES=/usr/local/lib/halab/releases CURRENT=/usr/local/lib/halab/current
IMAGE_PACKAGES=/usr/local/share/halab/packages
# There while systemd has not read a unit's file that was placed.
UNITS_CHANGED=/run/halab/units-changed
# An emulated systemd that loads its units anew hears nobody for half a minute; systemctl gives up after 25 s of its own.
export SYSTEMD_BUS_TIMEOUT=300

# One line for the operator (and for Pulumi's state); everything else an action prints goes to its log.
say() { printf '%s\n' "$*" >&3; }

# A warning that `up` shows although the step succeeds.
note() { printf 'note: %s\n' "$*" >&4; }

fail() {
    printf '%s: %s\n' "$HALAB_STEP" "$*" >&4
    printf 'FAILED: %s\n' "$*"
    exit 1
}

in_container() { [ -e /usr/local/lib/halab/container-init ]; }

# retry_until SECONDS WHAT COMMAND...: run the command until it succeeds; on the limit fail with its last output.
retry_until() {
    local limit=$1 what=$2 seen='' start=$SECONDS begun pause never
    shift 2
    # Nothing is ever written here: what `read` waits on, so that a pause needs no process.
    exec {never}<> <(:)
    while begun=${EPOCHREALTIME/[.,]/} && ! seen=$("$@" 2>&1); do
        if ((SECONDS - start >= limit)); then
            fail "waited ${limit} s for ${what}; last seen: $(tail -n 1 <<<"$seen")"
        fi
        # Four times as long as asking took, a fifth of a second to four: asking must not be what keeps a guest busy.
        pause=$((4 * (${EPOCHREALTIME/[.,]/} - begun)))
        pause=$((pause < 200000 ? 200000 : pause > 4000000 ? 4000000 : pause))
        printf -v pause '%d.%06d' $((pause / 1000000)) $((pause % 1000000))
        read -rt "$pause" -u "$never" || :
    done
    exec {never}>&-
    printf '%s: after %s s\n' "$what" "$((SECONDS - start))"
}

# with_lock NAME COMMAND...: exclusion between steps on one node (dpkg, CIB writers); waits at most ten minutes.
with_lock() {
    local name=$1
    shift
    mkdir -p /run/halab
    (
        flock -w 600 9 || fail "waited 600 s for the lock $name"
        "$@"
    ) 9>"/run/halab/$name.lock"
}

# secret NAME: the node's secret of that name on stdout; only secrets handed to this node are known.
secret() {
    local line
    while IFS= read -r line; do
        if [[ $line == "$1="?* ]]; then
            printf '%s' "${line#*=}"
            return
        fi
    done <"$SECRETS"
    fail "no secret $1 on this node (see $SECRETS)"
}

_record() { printf '%s\n' "$*" >>"$PLACED/steps/$HALAB_STEP"; }

_holds() { # PATH CONTENT
    local found=''
    [ -f "$1" ] && { IFS= read -r -d '' found <"$1" || :; } && [ "$found" = "$2" ]
}

# Under emulation a program costs a guest what a thousand lines of bash do, and a node has dozens of files: so no
# program is run here that bash can do without.
_place() { # PATH OWNER GROUP MODE TEMPORARY: move into place
    [ "$2:$3" = root:root ] || chown "$2:$3" "$5"
    chmod "$4" "$5"
    mv -f "$5" "$1"
    if [[ $1 == */systemd/system/* ]]; then
        mkdir -p "${UNITS_CHANGED%/*}"
        : >"$UNITS_CHANGED"
    fi
    printf 'changed %s\n' "$1"
}

_temporary() { # PATH: sets `temporary` to a name beside it, whose folder is there
    [ -d "${1%/*}" ] || mkdir -p "${1%/*}"
    temporary=$1.halab.$BASHPID
}

_settle() { # PATH OWNER GROUP MODE: a file whose content is right
    [ "$(stat -c %U:%G:%04a "$1")" = "$2:$3:$4" ] || { chown "$2:$3" "$1" && chmod "$4" "$1"; }
}

own() { env --chdir=/usr/local/lib/halab/python python3 -X utf8 -m own "$@"; }

# generated FILE...: their content without the user's settings, for which `own.apply` restarts the services.
generated() {
    local path files=()
    for path; do
        if [ -e "$OWN/generated/${path//\//%}" ]; then path=$OWN/generated/${path//\//%}; fi
        files+=("$path")
    done
    cat "${files[@]}" /dev/null
}

# put_file PATH OWNER GROUP MODE [CONTENT]: the file, with each @{NAME} replaced by the node's secret NAME. Text, from
# stdin where it is no argument.
put_file() {
    local path=$1 copy=$PLACED/files/${1//\//%} content name temporary
    if (($# > 4)); then
        content=$5
    else
        content=$(cat && printf x)
        content=${content%x}
    fi
    while [[ $content =~ @\{([A-Z0-9_]+)\} ]]; do
        name=${BASH_REMATCH[1]}
        content=${content//"@{$name}"/"$(secret "$name")"}
    done
    if [ -e "$OWN/settings/${path//\//%}" ]; then content=$(printf '%s' "$content" | own merge "$path")$'\n'; fi
    _record file "$path" "$2" "$3" "$4"
    if _holds "$path" "$content"; then
        _holds "$copy" "$content" || (umask 077 && printf '%s' "$content" >"$copy")
        _settle "$path" "$2" "$3" "$4"
        return
    fi
    _temporary "$path"
    (umask 077 && printf '%s' "$content" >"$temporary" && printf '%s' "$content" >"$copy")
    _place "$path" "$2" "$3" "$4" "$temporary"
}

# secret_file NAME PATH OWNER GROUP MODE: a secret that is a whole file (base64 in secrets.env), decoded.
secret_file() {
    local path=$2 temporary
    _record file "$path" "$3" "$4" "$5"
    _temporary "$path"
    (umask 077 && secret "$1" | base64 -d | tee "$PLACED/files/${path//\//%}" >"$temporary")
    if cmp -s "$temporary" "$path" 2>/dev/null; then
        rm -f "$temporary"
        _settle "$path" "$3" "$4" "$5"
    else
        _place "$path" "$3" "$4" "$5" "$temporary"
    fi
}

# A unit that was not started because one that it requires has failed has the result "success".
_why_not_started() { # UNIT
    local unit result
    for unit in "$1" $(systemctl show -P Requires "$1"); do
        result=$(systemctl show -P Result "$unit")
        [ "${result:-success}" = success ] && continue
        printf '%s did not start: %s; see journalctl -u %s' "$unit" "$result" "$unit"
        return
    done
    printf '%s did not start; see journalctl -u %s' "$1" "$1"
}

# converge_unit UNIT FILE...: the unit is enabled, active, and was (re)started after the last change of any FILE.
converge_unit() {
    local unit=$1 stamp sum
    shift
    _record unit "$unit"
    _record reader "$unit" restart "$@"
    stamp=$HALAB_DIR/applied/$unit
    sum=$(generated "$@" | sha256sum)
    mkdir -p "$HALAB_DIR/applied"
    systemctl is-enabled --quiet "$unit" 2>/dev/null || systemctl --no-reload enable --quiet "$unit"
    if [ ! -e "$stamp" ] || [ "$(<"$stamp")" != "$sum" ] || ! systemctl is-active --quiet "$unit"; then
        systemctl restart "$unit" || fail "$(_why_not_started "$unit")"
        printf '%s' "$sum" >"$stamp"
    fi
}

# converge_if WANTED UNIT FILE...: as converge_unit, but with an empty WANTED the unit is stopped and disabled.
converge_if() {
    local wanted=$1 unit=$2
    shift 2
    # systemd reads a new unit by itself.
    if has_started "$unit"; then reload_units; fi
    if [ -n "$wanted" ]; then
        converge_unit "$unit" "$@"
    elif has_started "$unit"; then
        systemctl --no-reload disable --quiet --now "$unit"
    fi
}

# refresh_unit UNIT HOW FILE...: a unit that others start and stop takes a change of any FILE, by systemctl HOW (reload,
# restart). Nothing is done to one that does not run.
refresh_unit() {
    local unit=$1 how=$2 sum
    shift 2
    _record reader "$unit" "$how" "$@"
    sum=$(generated "$@" | sha256sum)
    if_changed "$unit" "$sum" _refresh_running "$unit" "$how"
}

_refresh_running() {
    case $(systemctl is-active "$1") in
        active | activating | reloading)
            systemctl "$2" "$1" || fail "$1 did not take its configuration; see journalctl -u $1"
            ;;
    esac
}

# runs_here RESOURCE: returns 1 if Pacemaker does not run it on this node, and 2 if Pacemaker does not answer.
runs_here() {
    local places
    places=$(crm_resource --locate --resource "$1" 2>&1) || { printf '%s\n' "$places" && return 2; }
    printf '%s\n' "$places"
    [[ "${places//$'\n'/ } " == *" running on: $HOSTNAME "* ]]
}

stopped_here() { # RESOURCE: fails also if Pacemaker does not answer
    local status=0
    runs_here "$1" || status=$?
    ((status == 1))
}

# restart_instance CLONE: Pacemaker stops and starts this node's instance, if it runs. `crm_resource --restart` would wait
# for a predicted state of the whole cluster, which never comes if another resource starts meanwhile. The ban expires in
# case this node is lost before it can lift it.
restart_instance() {
    if stopped_here "$1"; then return; fi
    cycle_instance "$1"
    retry_until 900 "Pacemaker to start $1 here" runs_here "$1"
}

cycle_instance() ( # CLONE: the same without waiting for the start
    local clone=$1 here=(--resource "$1" --node "$HOSTNAME")
    trap 'crm_resource --clear "${here[@]}"' EXIT
    crm_resource --quiet --ban "${here[@]}" --lifetime PT15M || fail "Pacemaker did not accept a ban of $clone"
    retry_until 900 "Pacemaker to stop $clone here" stopped_here "$clone"
    crm_resource --clear "${here[@]}" || fail "the ban of $clone was not lifted; run crm_resource --clear ${here[*]}"
    trap - EXIT
)

has_started() { [ -e "$HALAB_DIR/applied/$1" ]; } # UNIT: whether a sum of its files is recorded

# if_changed UNIT SUM COMMAND...: runs COMMAND if another SUM is recorded for UNIT, and then records this SUM.
if_changed() {
    local stamp=$HALAB_DIR/applied/$1 sum=$2
    shift 2
    mkdir -p "${stamp%/*}"
    if [ -e "$stamp" ] && [ "$(<"$stamp")" != "$sum" ]; then "$@"; fi
    printf '%s' "$sum" >"$stamp"
}

# reload_units: systemd reads its files if any was placed since it last did. One step at a time asks: an emulated guest
# takes ten seconds for it, which serve all that placed theirs before.
reload_units() { with_lock units _reload_changed; }

_reload_changed() {
    [ -e "$UNITS_CHANGED" ] || return 0
    rm "$UNITS_CHANGED"
    systemctl daemon-reload || { : >"$UNITS_CHANGED" && fail "systemd did not read its units again; see journalctl -b _PID=1"; }
}

run_action() {
    local action=$1 log=$HALAB_LOG/$HALAB_STEP.log status=0
    mkdir -p "$HALAB_LOG" "$PLACED"/{files,steps}
    chmod 0750 "$HALAB_LOG"
    exec 3>&1 4>&2 >>"$log" 2>&1 </dev/null
    printf -- '--- %s %s\n' "$(date -u +%FT%TZ)" "$HALAB_STEP $action"
    # At the step's time limit all get SIGTERM: this shell stays, to say so.
    trap : TERM
    # Not `( ... ) || status=$?`: bash ignores set -e in whatever a condition runs.
    set +e
    (
        set -e
        # Images of older releases have no list of their packages.
        [ -e "$IMAGE_PACKAGES" ] || [ -e "$PLACED/packages" ] || dpkg-query --show >"$PLACED/packages" || :
        [[ $action == *_down ]] || : >"$PLACED/steps/$HALAB_STEP"
        case $action in *_down) ;; *) put_files ;; esac
        "$action"
        _record finished "$HALAB_STEP"
    )
    status=$?
    if ((status)); then
        [[ ! -e $OWN/new || $HALAB_STEP == own.* ]] || printf 'This node has your changes: %s\n' "$(own keys)" >&4
        printf '%s failed with %s; the end of %s:\n' "$HALAB_STEP" "$status" "$log" >&4
        tail -n 15 "$log" >&4
    else
        # A step that counts as done is not run again: a power cut must not take back what it wrote.
        if in_container; then sync --file-system /; else sync; fi
    fi
    exit "$status"
}
