"""Nova's API for uwsgi, its policy read before the first request, as keystone_api.py has it."""

# Nova is on the guests only.
# mypy: disable-error-code="import-not-found"

from nova import policy
from nova.api.openstack.compute.wsgi import init_application

application = init_application()
policy.init()
