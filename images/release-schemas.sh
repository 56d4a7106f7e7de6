#!/bin/sh
# Inside a controller's tree: migrates the data directory to the release in the folder $1, so that new clouds need not.
set -eu
PATH=$1/bin:$PATH
# shellcheck source=images/controller/database.sh
. /tmp/images/controller/database.sh
start_database

migrate() { # DATABASE USER COMMAND...
	database=$1
	user=$2
	shift 2
	[ -e "$schemas/$database" ] || return 0
	mariadb --socket=$socket -e "CREATE USER $user@localhost IDENTIFIED VIA unix_socket;
		GRANT ALL ON $database.* TO $user@localhost; GRANT ALL ON ${user}_api.* TO $user@localhost"
	configure "$user" "$database"
	runuser -u "$user" -- "$@"
	mariadb --socket=$socket -e "DROP USER $user@localhost"
	# These are hard links to the files of the image below.
	rm -f "$schemas/$database" "$schemas/$database.sql"
	note_versions "$database"
}

migrate keystone keystone keystone-manage --config-file "$conf" db_sync
migrate glance glance glance-manage --config-file "$conf" db_sync
migrate placement placement placement-manage --config-file "$conf" db sync
migrate neutron neutron neutron-db-manage --config-file "$conf" upgrade heads
migrate cinder cinder cinder-manage --config-file "$conf" db sync
migrate nova_api nova nova-manage --config-file "$conf" api_db sync
migrate nova_cell0 nova nova-manage --config-file "$conf" db sync --local_cell
migrate nova nova nova-manage --config-file "$conf" db sync --local_cell
# The recipes trust these versions only for a service that runs this release.
echo "$1" >"$schemas/release"
stop_database
