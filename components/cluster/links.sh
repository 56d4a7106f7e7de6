# shellcheck shell=bash
# The guard of this node's links. UNIT, READS (its files), WANTED ("" where it has nothing to do).

configure() {
    # shellcheck disable=SC2086
    converge_if "$WANTED" "$UNIT" $READS
    if [ -n "$WANTED" ]; then say "links: guarded"; else say "links: not guarded"; fi
}
