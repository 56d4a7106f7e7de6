# shellcheck shell=bash
# Neutron on one node, beyond what files/api.sh has.

configure() {
    ovn_pem
    configure_api
}

schema() { schema_by neutron-db-manage upgrade heads; }
