# shellcheck shell=bash
# Cinder's API and scheduler on one node, beyond what files/api.sh has. ready: REPORTING (workers), COUNT (nodes).

schema() { schema_by cinder-manage db sync; }

ready() {
    local worker
    answers
    for worker in $REPORTING; do
        retry_until 600 "$worker on $COUNT nodes" beating cinder CINDER_DB "$worker" "$COUNT"
    done
    say "cinder: answers at $URL, its scheduler on $COUNT nodes"
}
