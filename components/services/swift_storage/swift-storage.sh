# shellcheck shell=bash
# Swift's storage on one node, beyond what files/api.sh has. DEVICE (a directory); ready: BACKENDS (URLs);
# spread: UPKEEP (a unit).

configure() {
    install -d -m 0750 -o "$OWNER" -g "$OWNER" "${DEVICE%/*}" "$DEVICE"
    rings
    reload_units
    say "swift-storage: configured"
}

ready() {
    backends_answer
    say "swift-storage: $(wc -w <<<"$BACKENDS") servers answer"
}

# It has started when its first round has ended (files/swift_upkeep.py).
round() {
    local seen
    systemctl restart "$UPKEEP" || return 1
    seen=$(systemctl show -P StatusText "$UPKEEP")
    printf '%s\n' "$seen"
    [ "$seen" = 'in place' ]
}

spread() {
    if [ -n "$(find "$DEVICE" \( -name '*.db' -o -name '*.data' -o -name '*.ts' \) -print -quit)" ]; then
        retry_until 3000 "all copies to be in their places" round
    fi
    say "swift-storage: what this node has is where it belongs"
}
