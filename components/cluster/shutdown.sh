# shellcheck shell=bash
# The units that let a node leave HAProxy in good order. UNITS.

configure() {
    local unit
    for unit in $UNITS; do
        # systemd reads a new unit by itself.
        [ ! -e "$HALAB_DIR/applied/$unit" ] || reload_units
        converge_unit "$unit"
    done
    say "shutdown: orderly"
}
