# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: loads the metadata definitions.
in_database glance glance glance-manage --config-file "$conf" db_load_metadefs
