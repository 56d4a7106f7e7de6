# shellcheck shell=bash
# cinder-volume on one node. CA_FILE, CONFIGS (files), UNIT, MANAGED; ready: DATABASE_HOST.

with_files() {
    # shellcheck disable=SC2086
    "$@" $CONFIGS "/etc/systemd/system/$UNIT"
}

configure() {
    secret_file CA_PEM "$CA_FILE" root root 0644
    # What looks at a volume before it is attached is root without the right to pass where it is not let in.
    install -d -m 0751 -o cinder -g cinder /var/lib/cinder /var/lib/cinder/mnt
    reload_units
    if [ -n "$MANAGED" ]; then
        with_files refresh_unit "$UNIT" restart
    fi
    say "cinder-volume: configured"
}

start() {
    with_files converge_unit "$UNIT"
    say "cinder-volume: running"
}

ready() {
    retry_until 900 "one cinder-volume" beating cinder CINDER_DB cinder-volume 1
    say "cinder-volume: one is at work"
}
