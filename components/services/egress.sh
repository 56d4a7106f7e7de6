# shellcheck shell=bash
# A gateway's default route. UNIT (file), UPLINK (an address behind the router).

configure() {
    reload_units
    converge_unit "${UNIT##*/}" "$UNIT"
    retry_until 60 "an answer from the egress router on the host" busybox ping -c 1 -W 2 "$UPLINK"
    say "egress: $(ip route show default)"
}

configure_down() {
    if [ -e "$UNIT" ]; then systemctl disable --quiet --now "${UNIT##*/}"; fi
    rm -f "$UNIT"
    # What `status --drift` would go on expecting.
    : >"$PLACED/steps/$HALAB_STEP"
}
