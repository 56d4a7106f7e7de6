# shellcheck shell=sh
# Sourced by images/controller-full.sh: prepares the modules for a fast start.
prepare swift - <<-END
	import keystonemiddleware.auth_token, swift.common.wsgi
	import swift.proxy.server, swift.account.server, swift.container.server, swift.obj.server
END
