#!/bin/sh
# Inside the tree: what the controllers' image has, the schemas of the services that only this one has in the same data
# directory. Each service's part is the image/build.sh in its folder, which may use the functions and variables here.
# In: FIRST_LANE and SECOND_LANE (the names of those folders).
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
	echo "$user" >>/tmp/database-users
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

build() { # FOLDER...
	for folder in "$@"; do
		# shellcheck source=/dev/null
		. "/tmp/images/services/$folder/image/build.sh"
	done
}

# Two lanes of about the same length, each with a configuration file of its own.
second_lane() {
	conf=/tmp/lane.conf
	# shellcheck disable=SC2086
	build $SECOND_LANE
}
second_lane &
lane=$!
# shellcheck disable=SC2086
build $FIRST_LANE
wait $lane

users=$(sort -u /tmp/database-users)
for user in $users; do mariadb --socket=$socket -e "DROP USER $user@localhost"; done

stop_database
