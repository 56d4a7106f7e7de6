# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema gnocchi gnocchi gnocchi-upgrade --config-file "$conf" --skip-storage --skip-incoming
runuser -u gnocchi -- python3 /tmp/images/services/gnocchi/image/fill_gnocchi.py --config-file "$conf"
prepare gnocchi - <<-END
	import gnocchi.cli.api, gnocchi.cli.metricd, gnocchi.rest.api, gnocchi.storage.redis, gnocchi.incoming.redis
END
