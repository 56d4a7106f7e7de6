# shellcheck shell=bash
# Trove on one node, beyond what files/api.sh has.

schema() { schema_by trove-manage db_sync; }
