# shellcheck shell=bash
# Placement on one node, beyond what files/api.sh has.

schema() { schema_by placement-manage db sync; }
