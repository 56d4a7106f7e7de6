# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema cinder cinder cinder-manage --config-file "$conf" db sync
prepare cinder /usr/bin/cinder-wsgi --config-file "$conf"
prepare cinder - <<-END
	import cinder.cmd.scheduler, cinder.cmd.volume, cinder.cmd.backup
	cinder.objects.register_all()
	import cinder.scheduler.manager, cinder.volume.manager, cinder.volume.drivers.nfs
	import cinder.backup.manager, cinder.backup.drivers.nfs
END
