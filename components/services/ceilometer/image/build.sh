# shellcheck shell=sh
# Sourced by images/controller-full.sh: prepares the modules for a fast start.
prepare ceilometer - <<-END
	import ceilometer.gnocchi_client, ceilometer.notification, ceilometer.service, ceilometer.polling.manager
END
