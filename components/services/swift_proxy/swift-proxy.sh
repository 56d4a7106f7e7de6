# shellcheck shell=bash
# swift-proxy on one node, beyond what files/api.sh has. account: as files/cloud_bootstrap.sh has it.

configure() {
    rings
    configure_api
}

account() {
    bootstrap
    say "swift-proxy: its user is in keystone"
}
