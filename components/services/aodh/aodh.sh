# shellcheck shell=bash
# Aodh on one node, beyond what files/api.sh has.

schema() { schema_by aodh-dbsync; }
