# shellcheck shell=sh
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema barbican barbican barbican-manage db upgrade --db-url "$(url barbican barbican)"
prepare barbican - <<-END
	import barbican.api.app, barbican.api.middleware.context, barbican.cmd.worker, barbican.plugin.crypto.simple_crypto
END
