# shellcheck shell=bash
# The guard of this node's links. UNIT, READS (its files), WANTED ("" where it has nothing to do).

configure() {
    # systemd reads a new unit by itself.
    if has_started "$UNIT"; then reload_units; fi
    if [ -z "$WANTED" ]; then
        if has_started "$UNIT"; then systemctl --no-reload disable --quiet --now "$UNIT"; fi
        say "links: not guarded"
        return
    fi
    # shellcheck disable=SC2086
    converge_unit "$UNIT" $READS
    say "links: guarded"
}
