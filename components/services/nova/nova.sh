# shellcheck shell=bash
# Nova on one controller, beyond what files/api.sh has. schema: CELLS (SQL); ready: REPORTING (workers), COUNT (nodes).

configure() {
    console_pem
    configure_api
}

map_cells() { database nova_api NOVA_API_DB <"$CELLS"; }

# `db sync` goes to cell0 by its mapping.
schema() {
    if at_head nova_api NOVA_API_DB && at_head nova_cell0 NOVA_CELL0_DB && at_head nova NOVA_DB; then
        write_database map_cells
        say "nova: schemas at head, as the image brought them"
        return
    fi
    write_database as_user nova-manage api_db sync
    write_database map_cells
    write_database as_user nova-manage db sync
    say "nova: schemas at head"
}

ready() {
    local worker
    answers
    for worker in $REPORTING; do
        retry_until 600 "$worker on $COUNT nodes" beating nova NOVA_DB "$worker" "$COUNT"
    done
    say "nova: answers at $URL, its workers on $COUNT nodes"
}
