# shellcheck shell=bash
# Ceilometer on one controller: files/api.sh has it but for the gate.

ready() {
    retry_until 2400 "ceilometer to pass on to gnocchi" systemctl is-active --quiet "$UNIT"
    say "ceilometer: passes on to gnocchi"
}
