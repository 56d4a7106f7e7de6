"""Cinder's API for uwsgi, its policy read before the first request, as keystone_api.py has it."""

# Cinder is on the guests only.
# mypy: disable-error-code="import-not-found"

from cinder import policy
from cinder.wsgi.wsgi import initialize_application

application = initialize_application()
policy.init()
