# shellcheck shell=bash
# A client of Ceph. USERS: the accounts whose keyrings it has.

configure() {
    local user
    python3 -c 'import rbd' || fail "this node's image has no librbd; ./halab image update gives the stack current images"
    for user in $USERS; do
        retry_until 300 "Ceph to accept $user" runuser -u "$user" -- timeout 60 rados --id "$user" lspools
    done
    say "rbd: Ceph accepts $USERS"
}
