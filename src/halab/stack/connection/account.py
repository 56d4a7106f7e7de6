"""The keystone account with which halab's checks log in. They avoid admin, whose password the user may change."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from halab.backend.deployed import properties
from halab.components.services import keystone
from halab.host.files import write_text
from halab.labels import name_of
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace


@dataclass(frozen=True, slots=True)
class Login:
    """A user who has the admin role in `project`. Both are in the domain `default`.

    `member` says whether the user is also an ordinary member of halab's own project. Clouds of older releases lack that
    project.
    """

    user: str
    password: str = field(repr=False)
    project: str
    member: bool = False

    def request(self, token: str = "") -> dict[str, Any]:
        """The body of a request for a token in the project: by the password, or in exchange for `token`."""
        domain = {"id": "default"}
        user = {"name": self.user, "domain": domain, "password": self.password}
        method, proof = ("token", {"id": token}) if token else ("password", {"user": user})
        identity = {"methods": [method], method: proof}
        return {"auth": {"identity": identity, "scope": {"project": {"name": self.project, "domain": domain}}}}

    def member_request(self) -> dict[str, Any]:
        """The body of a request for a token with only a member's rights, or with admin's if the user is no member."""
        if not self.member:
            return self.request()
        identity = self.request()["auth"]["identity"]
        return {"auth": {"identity": identity, "scope": {"project": {"id": keystone.MEMBER_PROJECT}}}}


def login(workspace: Workspace) -> Login:
    """halab's own account; admin's on a cloud of an older release, until `up` has added the account.

    Raises RefusedError for a stack without keys.
    """
    scripts = _bootstrap_scripts(workspace)
    marker = _marker(workspace)
    has_account = keystone.HALAB.secret in scripts if scripts else marker.exists()
    is_member = has_account and keystone.MEMBER_PROJECT in (scripts or marker.read_text())
    account = keystone.HALAB if has_account else keystone.ADMINISTRATOR
    return Login(account.name, Keys.of(workspace).secrets.value(account.secret), keystone.PROJECT, is_member)


def note(workspace: Workspace) -> None:
    """Record that the cloud has the account: a plain `pulumi up` may keep its state where halab cannot read it."""
    write_text(_marker(workspace), f"{keystone.HALAB.name}\n{keystone.MEMBER_PROJECT}\n")


def _marker(workspace: Workspace) -> Path:
    return workspace.paths.keys / "account"


def _bootstrap_scripts(workspace: Workspace) -> str:
    """The scripts of the steps that have created the accounts; "" if halab cannot read the state."""
    return "".join(
        str(properties(resource).get("stdin"))
        for resource in workspace.resources().resources
        if name_of(resource.get("urn", "")).startswith("keystone.bootstrap@")
    )
