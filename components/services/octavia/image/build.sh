# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema octavia octavia octavia-db-manage --config-file "$conf" upgrade head
prepare octavia - <<-END
	import octavia.api.app, octavia.api.root_controller, octavia.api.drivers.driver_agent.driver_listener
	import ovn_octavia_provider.agent
END
