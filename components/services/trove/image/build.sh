# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema trove trove trove-manage --config-file "$conf" db_sync
prepare trove - <<-END
	import trove.cmd.common, trove.common.api, trove.conductor.manager, trove.taskmanager.manager
	import trove.conductor.api, trove.common.rpc.conductor_host_serializer, trove.instance.models
END
