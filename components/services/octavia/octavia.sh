# shellcheck shell=bash
# Octavia on one node, beyond what files/api.sh has.

configure() {
    ovn_pem
    configure_api
}

schema() { schema_by octavia-db-manage upgrade head; }
