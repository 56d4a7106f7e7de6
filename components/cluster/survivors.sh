# shellcheck shell=bash
# The daemon that drops dead connections. UNIT, READS (its files), SYSCTL (a file), WANTED ("" in a profile without it).

configure() {
    sysctl -q -p "$SYSCTL"
    # systemd reads a new unit by itself.
    [ ! -e "$HALAB_DIR/applied/$UNIT" ] || reload_units
    if [ -z "$WANTED" ]; then
        systemctl --no-reload disable --quiet --now "$UNIT"
        say "survivors: not told in this profile"
        return
    fi
    # shellcheck disable=SC2086
    converge_unit "$UNIT" $READS
    say "survivors: told"
}
