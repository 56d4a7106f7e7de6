"""Keystone's API for uwsgi, its policy read before the first request.

It shows its enforcer before that has its rules: of the first requests, come at once, all but one would be forbidden.
"""

# Keystone is on the guests only.
# mypy: disable-error-code="import-not-found"

from keystone.common.rbac_enforcer.enforcer import RBACEnforcer
from keystone.server.wsgi import initialize_public_application

application = initialize_public_application()
RBACEnforcer.suppress_deprecation_warnings = True
RBACEnforcer()._enforcer.load_rules()
