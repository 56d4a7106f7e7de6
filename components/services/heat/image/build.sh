# shellcheck shell=sh disable=SC2154
# Sourced by images/controller-full.sh: creates the schema, and prepares the modules for a fast start.
sync_schema heat heat heat-manage --config-file "$conf" db_sync
prepare heat - <<-END
	import heat.api.aws.ec2token, heat.api.openstack.wsgi, heat.api.openstack.v1, heat.api.cfn.v1
	import heat.cmd.engine, heat.engine.service, heat.engine.resources
	heat.engine.resources.initialise()
END
