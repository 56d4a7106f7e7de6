# shellcheck shell=bash
# Keystone on one node, beyond what files/api.sh has. bootstrap: DATABASE_HOST, NAMES (of passwords); ready: ADMIN.

with_files() {
    # shellcheck disable=SC2086
    "$@" $CONFIGS /etc/keystone/*-keys/*
}

configure() {
    local name repository key
    for name in FERNET CREDENTIAL; do
        repository=/etc/keystone/${name,,}-keys
        install -d -m 0750 -o root -g "$OWNER" "$repository"
        for key in 0 1; do
            secret "${name}_$key" | put_file "$repository/$key" root "$OWNER" 0640
        done
    done
    configure_api
}

passwords() {
    local name
    for name in $NAMES; do
        printf '%s=%s\n' "$name" "$(secret "$name")"
    done
}

# What an API has asked for is kept in the caches for ten minutes.
forget() {
    local place
    for place in $LOCKS; do
        LOCKS=$place ask_memcached flush_all
    done
}

set_accounts() {
    local changed
    changed=$(passwords | python3 /usr/local/lib/halab/keystone_accounts.py /etc/halab/keystone-catalog.json |
        database "$OWNER" "${OWNER^^}_DB") || return 1
    ((changed == 0)) || forget
}

bootstrap() {
    at_head "$OWNER" "${OWNER^^}_DB" || write_database as_user keystone-manage db_sync
    write_database set_accounts
    say "keystone: $(wc -w <<<"$NAMES") accounts, their endpoints in the catalog"
}

ready() {
    answers token admin admin "$ADMIN"
    say "keystone: a token through $URL"
}
