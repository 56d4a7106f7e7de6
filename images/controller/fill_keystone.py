"""Fills keystone's database with what it has in every cloud, by keystone itself: in a guest that takes minutes.

Roles, admin, the services of $CATALOG, each with a user and endpoints. The passwords are known to nobody and the
endpoints lead nowhere: each cloud sets its own (components/services/files/keystone_accounts.py).
"""

# Keystone is in the image only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import os
import secrets
import uuid

import keystone.conf
from keystone.cmd import bootstrap
from keystone.common import sql

REGION = "RegionOne"
NOWHERE = "http://localhost"
#: "heat" four times: tokens have room for 16 bytes.
STACK_DOMAIN = "68656174686561746865617468656174"
#: Users who ask for what all projects have. Ceilometer is no service of the catalog.
OVERSEERS = ("aodh", "ceilometer", "octavia", "trove")
PROVIDERS = bootstrap.PROVIDERS


def catalog() -> list[list[str]]:
    """User and type of each service."""
    return [entry.split(":") for entry in os.environ["CATALOG"].split()]


def user(name: str, domain: str) -> str:
    """Its id."""
    # A service's password is the cloud's business: no lock-out by failed attempts, no expiry.
    options = {"ignore_lockout_failure_attempts": True, "ignore_password_expiry": True}
    wanted = {"name": name, "password": secrets.token_hex(24), "domain_id": domain, "enabled": True, "options": options}
    return str(PROVIDERS.identity_api.create_user(wanted)["id"])


def service(name: str, kind: str) -> None:
    made = uuid.uuid4().hex
    PROVIDERS.catalog_api.create_service(made, {"id": made, "name": name, "type": kind, "enabled": True})
    for interface in ("public", "internal", "admin"):
        endpoint = {"id": uuid.uuid4().hex, "interface": interface, "url": NOWHERE, "service_id": made}
        PROVIDERS.catalog_api.create_endpoint(endpoint["id"], {**endpoint, "region_id": REGION, "enabled": True})


def stack_users(admin_role: str) -> None:
    """The domain in which heat makes users for what its stacks run, their role, and the admin that makes them."""
    role, domain = uuid.uuid4().hex, STACK_DOMAIN
    PROVIDERS.role_api.create_role(role, {"id": role, "name": "heat_stack_user"})
    PROVIDERS.resource_api.create_domain(domain, {"id": domain, "name": "heat", "enabled": True})
    PROVIDERS.assignment_api.create_grant(admin_role, user_id=user("heat_domain_admin", domain), domain_id=domain)


def main() -> None:
    # The order of keystone.cmd.cli.main.
    keystone.conf.configure()
    sql.initialize()
    keystone.conf.set_default_for_default_log_levels()
    keystone.conf.CONF(args=["--config-file", "/tmp/sync.conf"], project="keystone")
    keystone.conf.setup_logging()
    maker = bootstrap.Bootstrapper()
    maker.admin_username, maker.project_name, maker.admin_role_name = "admin", "admin", "admin"
    maker.admin_password = secrets.token_hex(24)
    maker.region_id, maker.service_name = REGION, "keystone"
    maker.public_url = maker.internal_url = maker.admin_url = NOWHERE
    maker.immutable_roles = True
    maker.bootstrap()
    domain = maker.default_domain_id
    project = {"id": uuid.uuid4().hex, "name": "service", "domain_id": domain, "enabled": True}
    PROVIDERS.resource_api.create_project(project["id"], project)
    services = [(name, kind) for name, kind in catalog() if name != "keystone"]
    # service: to check others' tokens; reader: to list what its own project has, as the gates do.
    common = (maker.service_role_id, maker.reader_role_id)
    for name in {**dict(services), **dict.fromkeys(OVERSEERS)}:
        made = user(name, domain)
        for role in (*common, maker.admin_role_id) if name in OVERSEERS else common:
            PROVIDERS.assignment_api.add_role_to_user_and_project(made, project["id"], role)
    for name, kind in services:
        service(name, kind)
    stack_users(maker.admin_role_id)


main()
