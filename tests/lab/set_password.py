"""`python -m tests.lab.set_password USER SUFFIX`: the password of admin or halab becomes its first one plus the suffix.

The other of the two accounts makes the request. A process of its own, because it enters the stack's network.
"""

from __future__ import annotations

import asyncio
import os
import sys
from pathlib import Path

from halab.components.services.keystone import ADMINISTRATOR, HALAB, PROJECT
from halab.components.services.openstack import KEYSTONE
from halab.stack import cloud
from halab.stack.account import Login
from halab.stack.workspace import Workspace
from halab.verify.client import User
from halab.verify.context import Context


async def change(user: User, name: str, password: str) -> None:
    changed = await user.named(KEYSTONE, "user", name)
    await user.get(KEYSTONE, "PATCH", f"/users/{changed}", {"user": {"password": password}})
    # Keystone also revokes the user's tokens that are issued in the second of the change.
    await asyncio.sleep(1.1)


def main(name: str, suffix: str) -> None:
    workspace = Workspace.load(Path(os.environ["HALAB_PROJECT"]), os.environ["HALAB_STACK"])
    cloud.reach(workspace)
    keys = cloud.keys(workspace)
    target, other = (HALAB, ADMINISTRATOR) if name == HALAB.name else (ADMINISTRATOR, HALAB)
    login = Login(other.name, keys.secrets.value(other.secret), PROJECT)
    context = Context(workspace.topology, cloud.remote(workspace).run, keys.secrets, keys.ca, limit=60, login=login)
    asyncio.run(change(User(context), name, keys.secrets.value(target.secret) + suffix))


if __name__ == "__main__":
    main(*sys.argv[1:])
