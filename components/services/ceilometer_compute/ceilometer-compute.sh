# shellcheck shell=bash
# ceilometer-compute on one node; nova-compute.sh starts it.

configure() {
    reload_units
    say "ceilometer-compute: configured"
}
