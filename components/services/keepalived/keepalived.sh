# shellcheck shell=bash
# keepalived on one node. ready: VIPS.

# PASS authentication takes eight characters; the rest of the password would be cut off with a warning.
configure() {
    local untracked=''
    # The kernel tells a container nothing of processes, and keepalived would take HAProxy for dead.
    if in_container; then untracked='/track_process/,/}/d'; fi
    sed -e 's/\(auth_pass ........\).*/\1/' -e "$untracked" /etc/keepalived/halab.conf.in |
        put_file /etc/keepalived/keepalived.conf root root 0600
    keepalived -t -f /etc/keepalived/keepalived.conf || fail "keepalived refuses its configuration"
    reload_units
    say "keepalived: configured"
}

# One that runs takes a change without giving its addresses up, and without all of them doing so at once.
start() {
    if [ -e "$HALAB_DIR/applied/keepalived.service" ]; then
        refresh_unit keepalived.service reload /etc/keepalived/keepalived.conf
    fi
    converge_unit keepalived.service /etc/keepalived/keepalived.conf
    say "keepalived: running"
}

ready() {
    local vip
    for vip in $VIPS; do
        retry_until 120 "the VIP $vip" ping -c 1 -i 0.2 -w 10 -q "$vip"
    done
    say "keepalived: $(wc -w <<<"$VIPS") VIPs held"
}
