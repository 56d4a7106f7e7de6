# shellcheck shell=sh
# Inside a controller's tree: the database server on its data directory, while the image is built.

data=/var/lib/mysql
schemas=/usr/share/halab/schema
socket=/run/mysqld/mysqld.sock
conf=/tmp/sync.conf
# A small redo log: it is copied by every state transfer.
options="--user=mysql --datadir=$data --innodb-log-file-size=16M"

# Runs as a Galera cluster of one, in a network of its own, and ends with the script: every guest's data directory is
# then the same position in one history, and members join by what was written since (IST), not by a copy of all (SST).
start_database() {
	install -d -m 0755 -o mysql -g mysql /run/mysqld
	[ ! -e $data/grastate.dat ] || sed -i 's/^safe_to_bootstrap: .*/safe_to_bootstrap: 1/' $data/grastate.dat
	galera="--wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-new-cluster
		--wsrep-cluster-address=gcomm:// --wsrep-node-address=127.0.0.1 --binlog-format=ROW --innodb-autoinc-lock-mode=2
		--wsrep-provider-options=gcache.size=8M;gmcast.listen_addr=tcp://127.0.0.1:4567"
	# Galera aborts if it cannot give its thread the normal scheduling policy, as in a build under `chrt --idle`.
	# shellcheck disable=SC2016,SC2086
	unshare -n sh -c 'ip link set lo up && exec chrt --other 0 mariadbd "$@"' sh $options $galera --skip-networking \
		--socket=$socket --pid-file=/run/mysqld/build.pid --innodb-flush-log-at-trx-commit=0 &
	server=$!
	trap 'kill $server; wait $server' EXIT
	await_database
}

# await_database: returns when the process $server is Synced. Exits if it has ended, or after five minutes.
await_database() {
	deadline=$(($(date +%s) + 300))
	until mariadb --socket=$socket -N -B -e "SHOW STATUS LIKE 'wsrep_local_state_comment'" 2>/dev/null | grep -q Synced; do
		if ! kill -0 "$server" 2>/dev/null; then
			trap - EXIT
			wait "$server" && status=0 || status=$?
			echo "mariadbd exited with status $status before it was Synced; its messages are above" >&2
			exit 1
		fi
		if [ "$(date +%s)" -ge $deadline ]; then
			echo "mariadbd was not Synced after 300 s; its messages are above" >&2
			exit 1
		fi
		sleep 0.1
	done
}

stop_database() {
	trap - EXIT
	mariadb-admin --socket=$socket shutdown
	wait "$server"
	# Which member makes the cluster is the cluster's choice, not the image's.
	sed -i 's/^safe_to_bootstrap: .*/safe_to_bootstrap: 0/' $data/grastate.dat
	grep -q '^seqno:   [1-9]' $data/grastate.dat
	rm -rf $data/galera.cache $data/gvwstate.dat $data/ib_buffer_pool $data/*.err $data/multi-master.info /run/mysqld
}

url() { printf 'mysql+pymysql://%s@localhost/%s?unix_socket=%s' "$1" "$2" $socket; }

# configure USER DATABASE: $conf, by which a service is that user at its database.
configure() {
	sed -e "s|@URL@|$(url "$1" "$2")|" -e "s|@API_URL@|$(url "$1" nova_api)|" /tmp/images/controller/services.conf >"$conf"
}

# note_versions DATABASE: which versions these packages make it; a guest whose database is there has nothing to
# synchronise.
note_versions() {
	mariadb --socket=$socket -N -B -e "SELECT version_num FROM $1.alembic_version ORDER BY 1" >"$schemas/$1"
}
