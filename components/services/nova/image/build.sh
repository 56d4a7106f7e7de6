# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema nova_api nova nova-manage --config-file "$conf" api_db sync
sync_schema nova_cell0 nova nova-manage --config-file "$conf" db sync --local_cell
sync_schema nova nova nova-manage --config-file "$conf" db sync --local_cell
prepare nova /usr/bin/nova-api-wsgi
prepare nova /usr/bin/nova-metadata-wsgi
prepare nova - <<-END
	import nova.cmd.conductor, nova.conductor.manager, nova.cmd.scheduler, nova.scheduler.manager
	import kombu.transport.pyamqp
END
# They have told the database of themselves.
mariadb --socket="$socket" -e 'DELETE FROM nova.services'
