"""Adds to the image's keystone the domain for the users of heat's stacks, their role, and that domain's admin."""

from __future__ import annotations

import uuid
from collections.abc import Callable
from typing import Any

#: The word "heat" four times in hex, because tokens have room for an id of 16 bytes.
DOMAIN = "68656174686561746865617468656174"


def fill(providers: Any, create_user: Callable[[str, str], str], admin_role: str) -> None:
    """`providers` are keystone's managers. `create_user` takes a name and a domain, and returns the user's id."""
    role = uuid.uuid4().hex
    providers.role_api.create_role(role, {"id": role, "name": "heat_stack_user"})
    providers.resource_api.create_domain(DOMAIN, {"id": DOMAIN, "name": "heat", "enabled": True})
    admin = create_user("heat_domain_admin", DOMAIN)
    providers.assignment_api.create_grant(admin_role, user_id=admin, domain_id=DOMAIN)
