# shellcheck shell=bash
# The nodes that make backups of volumes. ready: CA_FILE, DATABASE_HOST, COUNT (nodes).

ready() {
    retry_until 900 "cinder-backup on $COUNT nodes" beating cinder CINDER_DB cinder-backup "$COUNT"
    say "cinder-backup: at work on $COUNT nodes"
}
