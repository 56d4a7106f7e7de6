# shellcheck shell=bash
# The evacuator on one node. CA_FILE, CONFIG, PROGRAM (files), UNIT.

configure() {
    secret_file CA_PEM "$CA_FILE" root root 0644
    reload_units
    refresh_unit "$UNIT" restart "$CONFIG" "$PROGRAM" "/etc/systemd/system/$UNIT"
    say "evacuator: configured"
}

# What the service does first, as its user: the cluster and nova answer it.
ready() {
    retry_until 300 "the evacuator to see the computes" runuser -u hacluster -- python3 -I "$PROGRAM" "$CONFIG" look
    say "evacuator: sees the cluster and nova"
}
