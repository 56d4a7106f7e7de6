# shellcheck shell=sh
# Sourced by images/controller-full.sh: prepares the modules for a fast start.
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
