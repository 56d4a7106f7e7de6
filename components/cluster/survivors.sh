# shellcheck shell=bash
# The daemon that drops dead connections. UNIT, READS (its files), SYSCTL (a file), WANTED ("" in a profile without it).

configure() {
    sysctl -q -p "$SYSCTL"
    # shellcheck disable=SC2086
    converge_if "$WANTED" "$UNIT" $READS
    if [ -n "$WANTED" ]; then say "survivors: told"; else say "survivors: not told in this profile"; fi
}
