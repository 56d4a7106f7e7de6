# shellcheck shell=bash
# Gnocchi on one node, beyond what files/api.sh has.

# What is to be in Redis the first start puts there.
schema() { schema_by gnocchi-upgrade --skip-storage --skip-incoming; }
