# shellcheck shell=bash
# Starts and stops the RPC probe on a node. NAME names its unit and files; CONFIG, PROGRAM, ADDRESS and PORT are its own.
set -eu

start() {
    # The oslo.messaging of the release that keystone runs here.
    local python=/usr/local/lib/halab/current/keystone/bin/python3
    if [ -x $python ]; then python=$(readlink -f "${python%/*}")/python3; else python=python3; fi
    systemctl is-active --quiet "$NAME" && return
    install -d -m 700 "/run/$NAME"
    printf '%s' "$CONFIG" >"/run/$NAME/probe.conf"
    printf '%s' "$PROGRAM" >"/run/$NAME/probe.py"
    systemd-run --quiet --collect --unit="$NAME" --property=RuntimeDirectory="$NAME" --property=RuntimeDirectoryMode=700 \
        --property=TimeoutStopSec=1 --property=ExecStopPost="/bin/sh -c 'rm -f /dev/shm/*_${NAME}_*'" \
        "$python" "/run/$NAME/probe.py" "/run/$NAME/probe.conf" "$NAME" "$ADDRESS" "$PORT"
}

stop() { systemctl stop "$NAME" 2>/dev/null || :; }
