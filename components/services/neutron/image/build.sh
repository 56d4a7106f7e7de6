# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema neutron neutron neutron-db-manage --config-file "$conf" upgrade heads
install -d -o neutron /tmp/ovn
for side in nb sb; do
	runuser -u neutron -- ovsdb-tool create /tmp/ovn/$side.db /usr/share/ovn/ovn-$side.ovsschema
	runuser -u neutron -- ovsdb-server --detach --pidfile=/tmp/ovn/$side.pid --unixctl=/tmp/ovn/$side.ctl \
		--remote=punix:/tmp/ovn/$side /tmp/ovn/$side.db
done
prepare neutron /usr/bin/neutron-api
for side in nb sb; do kill "$(cat /tmp/ovn/$side.pid)"; done
mariadb --socket="$socket" -e 'DELETE FROM neutron.ovn_hash_ring'
echo 'import neutron.cmd.eventlet.server' | prepare neutron -
