# shellcheck shell=bash
# The unit that lets a node leave HAProxy in good order. UNIT.

configure() {
    # systemd reads a new unit by itself.
    [ ! -e "$HALAB_DIR/applied/$UNIT" ] || reload_units
    converge_unit "$UNIT"
    say "shutdown: orderly"
}
