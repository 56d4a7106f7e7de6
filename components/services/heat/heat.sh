# shellcheck shell=bash
# Heat on one node, beyond what files/api.sh has. ready: COUNT (nodes).

schema() { schema_by heat-manage db_sync; }

# An engine that ends takes itself off the table; one that was killed falls silent.
engines() {
    local seen
    seen=$(database heat HEAT_DB -e 'SELECT COUNT(DISTINCT host) FROM service WHERE deleted_at IS NULL
        AND updated_at > UTC_TIMESTAMP() - INTERVAL 2 MINUTE') || return 1
    printf '%s engines of %s\n' "$seen" "$COUNT"
    ((seen >= COUNT))
}

ready() {
    answers
    retry_until 600 "an engine on $COUNT nodes" engines
    say "heat: answers at $URL, its engine on $COUNT nodes"
}
