"""Neutron's API for uwsgi, its policy read before the first request, as keystone_api.py has it."""

# Neutron is on the guests only.
# mypy: disable-error-code="import-not-found"

from neutron import policy
from neutron.cmd.server import main_api_uwsgi

application = main_api_uwsgi()
policy.init()
