#!/bin/sh
# Inside the tree: what the controllers' image has, the schemas of the services that only this one has in the same data
# directory.
set -eu
sh /tmp/images/controller.sh
# shellcheck source=images/controller/database.sh
. /tmp/images/controller/database.sh
# shellcheck source=images/start/prepare.sh
. /tmp/images/start/prepare.sh
start_database

in_database() { # DATABASE USER COMMAND...
	database=$1
	user=$2
	shift 2
	mariadb --socket=$socket -e "CREATE USER IF NOT EXISTS $user@localhost IDENTIFIED VIA unix_socket;
		GRANT ALL ON $database.* TO $user@localhost"
	configure "$user" "$database"
	runuser -u "$user" -- "$@"
}

sync_schema() { # DATABASE USER COMMAND...
	mariadb --socket=$socket -e "CREATE DATABASE $1 CHARACTER SET utf8mb4"
	in_database "$@"
	note_versions "$1"
}
# An API that is asked nothing connects to no queue.
export OS_DEFAULT__TRANSPORT_URL=rabbit://localhost

# Two lanes of about the same length, each with a configuration file of its own.
second_lane() {
	conf=/tmp/lane.conf
	sync_schema neutron neutron neutron-db-manage --config-file "$conf" upgrade heads
	install -d -o neutron /tmp/ovn
	for side in nb sb; do
		runuser -u neutron -- ovsdb-tool create /tmp/ovn/$side.db /usr/share/ovn/ovn-$side.ovsschema
		runuser -u neutron -- ovsdb-server --detach --pidfile=/tmp/ovn/$side.pid --unixctl=/tmp/ovn/$side.ctl \
			--remote=punix:/tmp/ovn/$side /tmp/ovn/$side.db
	done
	prepare neutron /usr/bin/neutron-api
	for side in nb sb; do kill "$(cat /tmp/ovn/$side.pid)"; done
	mariadb --socket=$socket -e 'DELETE FROM neutron.ovn_hash_ring'
	echo 'import neutron.cmd.eventlet.server' | prepare neutron -

	sync_schema aodh aodh aodh-dbsync --config-file "$conf"
	echo 'import aodh.api.app, aodh.evaluator, aodh.event, aodh.notifier' | prepare aodh -
	sync_schema octavia octavia octavia-db-manage --config-file "$conf" upgrade head
	prepare octavia - <<-END
		import octavia.api.app, octavia.api.root_controller, octavia.api.drivers.driver_agent.driver_listener
		import ovn_octavia_provider.agent
	END
	sync_schema trove trove trove-manage --config-file "$conf" db_sync
	prepare trove - <<-END
		import trove.cmd.common, trove.common.api, trove.conductor.manager, trove.taskmanager.manager
		import trove.conductor.api, trove.common.rpc.conductor_host_serializer, trove.instance.models
	END
	sync_schema gnocchi gnocchi gnocchi-upgrade --config-file "$conf" --skip-storage --skip-incoming
	runuser -u gnocchi -- python3 /tmp/images/controller/fill_gnocchi.py --config-file "$conf"
	prepare gnocchi - <<-END
		import gnocchi.cli.api, gnocchi.cli.metricd, gnocchi.rest.api, gnocchi.storage.redis, gnocchi.incoming.redis
	END
}
second_lane &
lane=$!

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
mariadb --socket=$socket -e 'DELETE FROM nova.services'

sync_schema cinder cinder cinder-manage --config-file "$conf" db sync
prepare cinder /usr/bin/cinder-wsgi --config-file "$conf"
prepare cinder - <<-END
	import cinder.cmd.scheduler, cinder.cmd.volume, cinder.cmd.backup
	cinder.objects.register_all()
	import cinder.scheduler.manager, cinder.volume.manager, cinder.volume.drivers.nfs
	import cinder.backup.manager, cinder.backup.drivers.nfs
END
sync_schema heat heat heat-manage --config-file "$conf" db_sync
prepare heat - <<-END
	import heat.api.aws.ec2token, heat.api.openstack.wsgi, heat.api.openstack.v1, heat.api.cfn.v1
	import heat.cmd.engine, heat.engine.service, heat.engine.resources
	heat.engine.resources.initialise()
END
sync_schema barbican barbican barbican-manage db upgrade --db-url "$(url barbican barbican)"
prepare barbican - <<-END
	import barbican.api.app, barbican.api.middleware.context, barbican.cmd.worker, barbican.plugin.crypto.simple_crypto
END
in_database glance glance glance-manage --config-file "$conf" db_load_metadefs
prepare ceilometer - <<-END
	import ceilometer.gnocchi_client, ceilometer.notification, ceilometer.service, ceilometer.polling.manager
END
prepare swift - <<-END
	import keystonemiddleware.auth_token, swift.common.wsgi
	import swift.proxy.server, swift.account.server, swift.container.server, swift.obj.server
END
prepare horizon - <<-END
	import os
	from django.core.wsgi import get_wsgi_application
	from django.urls import get_resolver
	from horizon.utils import secret_key
	os.environ["DJANGO_SETTINGS_MODULE"] = "openstack_dashboard.settings"
	secret_key.generate_or_read_from_file = lambda path: "none"
	get_wsgi_application()
	get_resolver().url_patterns
END

wait $lane
for user in glance nova neutron cinder heat barbican aodh octavia gnocchi trove; do mariadb --socket=$socket -e "DROP USER $user@localhost"; done

stop_database
