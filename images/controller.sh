#!/bin/sh
# Inside the controller's tree: what would cost minutes under emulation and needs no secret.
# A data directory with the schemas of the APIs in it (`db_sync` takes a guest a minute each) and what keystone begins
# with, and the same as SQL in /usr/share/halab/schema for a database that lives elsewhere. No account but root@localhost and
# clustercheck@localhost, both over the socket.
set -eu
# shellcheck source=images/start/prepare.sh
. /tmp/images/start/prepare.sh
install_start

# In a home of its own: a cookie and a database are a guest's to make.
queue=/usr/share/halab/rabbitmq
install -d -o rabbitmq $queue /tmp/rabbitmq
erlc -o /tmp/rabbitmq /tmp/images/controller/halab_rabbitmq.erl
unshare -n sh -c 'ip link set lo up
	runuser -u rabbitmq -- env HOME=/tmp/rabbitmq RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_MNESIA_BASE=/tmp/rabbitmq \
		RABBITMQ_LOGS=- RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-pa /tmp/rabbitmq -s halab_rabbitmq prepare $1" \
		/usr/lib/rabbitmq/bin/rabbitmq-server
	epmd -kill' sh $queue &
rabbitmq=$!

# The galera agent logs here; Debian's package leaves it to the journal.
install -d -m 2750 -o mysql -g adm /var/log/mysql
# shellcheck source=images/controller/database.sh
. /tmp/images/controller/database.sh
# With MariaDB's own default, CONVERT TO CHARACTER SET gives a table another collation on the writer than on Galera's
# other members. The option comes with the image's schemas, because a foreign key needs one collation on both sides.
printf "[mariadbd]\ncharacter_set_collations = ''\n" >/etc/mysql/mariadb.conf.d/90-halab-collations.cnf
rm -rf "${data:?}"/*
# shellcheck disable=SC2086
mariadb-install-db $options --auth-root-authentication-method=socket --skip-test-db >/dev/null
start_database

sync_schema() { # DATABASE USER SCRIPT COMMAND...
	database=$1
	user=$2
	script=$3
	shift 3
	mariadb --socket=$socket -e "CREATE DATABASE $database CHARACTER SET utf8mb4;
		CREATE USER $user@localhost IDENTIFIED VIA unix_socket; GRANT ALL ON $database.* TO $user@localhost"
	configure "$user" "$database"
	runuser -u "$user" -- "$@"
	# After the schema, for placement writes its traits and classes into it when it is loaded.
	prepare "$user" "$script"
	if [ -e "/tmp/images/controller/fill_$database.py" ]; then
		runuser -u "$user" -- python3 "/tmp/images/controller/fill_$database.py"
	fi
	mariadb --socket=$socket -e "DROP USER $user@localhost"
	note_versions "$database"
	mariadb-dump --socket=$socket --skip-dump-date "$database" >"$schemas/$database.sql"
}
mkdir -p $schemas /tmp/services
for name in keystone glance-api placement; do ln -s /tmp/sync.conf /tmp/services/$name.conf; done
sync_schema keystone keystone /usr/bin/keystone-wsgi-public keystone-manage --config-file /tmp/sync.conf db_sync
sync_schema glance glance /usr/bin/glance-wsgi-api glance-manage --config-file /tmp/sync.conf db_sync
sync_schema placement placement /usr/bin/placement-api placement-manage --config-file /tmp/sync.conf db sync
python3 -c "import sys, keystone.server.wsgi
assert type(keystone.server.wsgi.__loader__).__name__ == 'PreparedLoader', 'keystone does not start from the cache'
assert 'halab_start.emulated' not in sys.modules, 'keystone is patched outside emulation'"
python3 -c "import sys, halab_start
halab_start.EMULATED = '/'
import keystone.server.wsgi
assert 'saml2.sigver' not in sys.modules, 'keystone starts with SAML loaded: does halab_start name the right module?'
from keystone.federation import idp
assert idp.SAMLGenerator and 'saml2.sigver' in sys.modules"

# The state check's account: the socket tells MariaDB which system user asks, so there is no password.
useradd --system --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin --gid nogroup clustercheck
mariadb --socket=$socket -e 'CREATE USER clustercheck@localhost IDENTIFIED VIA unix_socket'

wait $rabbitmq
grep -q SASL_BOOT_FILE $queue/env.conf
chown -R root:root $queue

stop_database
install -m 0644 /dev/null "$data/debian-$(mariadbd --version | sed 's/.*Ver \([0-9]*\.[0-9]*\).*/\1/').flag"
