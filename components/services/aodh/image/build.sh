# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema aodh aodh aodh-dbsync --config-file "$conf"
echo 'import aodh.api.app, aodh.evaluator, aodh.event, aodh.notifier' | prepare aodh -
