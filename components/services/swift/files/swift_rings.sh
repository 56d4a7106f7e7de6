# shellcheck shell=bash
# What the recipes of Swift's nodes share. STORAGE (the storage nodes' addresses, in the order in which they came).

write_rings() {
    local stamp=$HALAB_DIR/applied/swift-rings builder=/usr/local/lib/halab/swift_rings.py wanted
    wanted="$STORAGE $(sha256sum "$builder")"
    if [ ! -e "$stamp" ] || [ "$(<"$stamp")" != "$wanted" ]; then
        # shellcheck disable=SC2086
        python3 -I "$builder" /etc/swift $STORAGE
        mkdir -p "${stamp%/*}"
        printf '%s' "$wanted" >"$stamp"
    fi
}

# A node can have both of Swift's recipes, at the same time.
rings() { with_lock swift-rings write_rings; }
