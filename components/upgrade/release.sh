# shellcheck shell=bash
# A build of OpenStack on one node. install_build: BUILD, KEPT (builds), UNITS (project/unit ...).

# A folder for each build, with a drop-in for each unit (units.py).
DROP_INS=/etc/halab/releases

drop_in() { printf '/etc/systemd/system/%s.d/halab-release.conf' "$1"; } # UNIT

# build_of UNIT: the build that the unit starts with; nothing for Debian's packages.
build_of() {
    local link
    link=$(readlink "$(drop_in "$1")") || return 0
    link=${link%/*}
    printf '%s' "${link##*/}"
}

# use_build BUILD PROJECT UNIT...: the units start with this build from now on, and the project's commands are the
# build's. An empty BUILD is Debian's packages. systemd has yet to read the units again.
use_build() {
    local build=$1 project=$2 unit link command
    shift 2
    mkdir -p "$CURRENT" "${UNITS_CHANGED%/*}"
    : >"$UNITS_CHANGED"
    for unit; do
        link=$(drop_in "$unit")
        mkdir -p "${link%/*}"
        if [ -n "$build" ]; then ln -sfn "$DROP_INS/$build/$unit.conf" "$link"; else rm -f "$link"; fi
    done
    if [ -z "$build" ]; then
        rm -f "${CURRENT:?}/$project" /usr/local/bin/"$project"-{manage,db-manage,status}
        return
    fi
    ln -sfn "$RELEASES/$build" "$CURRENT/$project"
    for command in "$project"-{manage,db-manage,status}; do
        if [ -e "$CURRENT/$project/bin/$command" ]; then ln -sfn "$CURRENT/$project/bin/$command" /usr/local/bin/; fi
    done
}

_remove_older_builds() {
    local folder
    for folder in "$RELEASES"/*; do
        [[ " $KEPT " == *" ${folder##*/} "* ]] || rm -rf "$folder" "${DROP_INS:?}/${folder##*/}"
    done
}

install_build() {
    local entry in_use=''
    [ -x "$RELEASES/$BUILD/bin/python3" ] || fail "$RELEASES/$BUILD is missing; run ./halab replace $HOSTNAME"
    for entry in $UNITS; do
        if [ ! -e "/etc/systemd/system/${entry#*/}" ]; then
            # The service's own step has not written this unit yet, so it has never run.
            use_build "$BUILD" "${entry%/*}" "${entry#*/}"
        elif [ "$(build_of "${entry#*/}")" = "$BUILD" ]; then
            in_use=yes
        fi
    done
    # A drop-in that is in use may have changed. On a new node, the services' own steps have systemd read the units.
    [ -z "$in_use" ] || systemctl daemon-reload
    _remove_older_builds
    say "release: $BUILD is installed"
}
