# shellcheck shell=bash
# A full member of a cluster on lab hosts. KEYS: SECRET=PATH ...; BMC: "yes" if a host has one.

configure() {
    local key
    if [ -n "$BMC" ] && [ ! -x /usr/sbin/fence_ipmilan ]; then
        fail "this node's image has no fence_ipmilan; run ./halab image update"
    fi
    for key in $KEYS; do
        secret_file "${key%%=*}" "${key#*=}" root root 0600
    done
    say "fencing: $(wc -w <<<"$KEYS") keys of hosts"
}
