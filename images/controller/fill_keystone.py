"""Fills keystone's database with what it has in every cloud, by keystone itself: in a guest that takes minutes.

Roles, admin, the services of $CATALOG, each with a user and endpoints. The passwords are known to nobody and the
endpoints lead nowhere: each cloud sets its own (components/services/keystone/files/keystone_accounts.py).
"""

# Keystone is in the image only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import os
import secrets
import uuid
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType

import keystone.conf
from keystone.cmd import bootstrap
from keystone.common import sql

REGION = "RegionOne"
NOWHERE = "http://localhost"
#: The users who get the admin role. They need not be in the catalog.
OVERSEERS = os.environ["OVERSEERS"].split()
#: The files that the build has taken from the services' folders.
SHARES = Path("/tmp/images/services")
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


def fill_for_services(admin_role: str) -> None:
    """Call `fill` of each service that has an image/fill_keystone.py of its own."""
    for file in sorted(SHARES.glob("*/image/fill_keystone.py")):
        share = ModuleType("share")
        SourceFileLoader("share", str(file)).exec_module(share)
        share.fill(PROVIDERS, user, admin_role)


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
    fill_for_services(maker.admin_role_id)


main()
