"""Which keystone account halab's checks use, and that no step on a node uses admin's."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from halab.components.plan import plan
from halab.components.services import keystone
from halab.errors import RefusedError
from halab.host.files import write_text
from halab.stack.connection import account
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from tests.pure.support.scale import example

TOPOLOGY = example("full")
(BOOTSTRAP,) = (step for step in plan(TOPOLOGY).steps if step.name.startswith("keystone.bootstrap@"))


@pytest.fixture
def workspace(tmp_path: Path) -> Workspace:
    return Workspace(tmp_path, TOPOLOGY, tmp_path)


def deployed(workspace: Workspace, script: str) -> None:
    kind = "command:remote:Command"
    resource = {"urn": f"urn:pulumi:s::halab::{kind}::{BOOTSTRAP.name}", "type": kind, "inputs": {"stdin": script}}
    write_text(workspace.checkpoint, json.dumps({"checkpoint": {"latest": {"resources": [resource]}}}))


def test_checks_use_admin_on_an_older_release_s_cloud_until_up_has_added_the_account(workspace: Workspace) -> None:
    secrets = Keys.create(workspace.stack, workspace.state).secrets
    deployed(workspace, "export NAMES='GLANCE_USER KEYSTONE_ADMIN'")
    assert account.login(workspace) == account.Login("admin", secrets.value(keystone.ADMIN), "admin")
    deployed(workspace, BOOTSTRAP.script())
    found = account.login(workspace)
    assert found == account.Login("halab", secrets.value(keystone.HALAB.secret), "admin", member=True)
    assert found.password not in repr(found)


def test_a_cloud_whose_state_is_in_another_backend_has_the_account_once_the_program_says_so(
    workspace: Workspace,
) -> None:
    Keys.create(workspace.stack, workspace.state)
    assert account.login(workspace).user == "admin"
    account.note(workspace)
    assert account.login(workspace).user == "halab"


def test_checks_are_no_ordinary_member_on_a_cloud_that_has_the_account_but_not_its_project(
    workspace: Workspace,
) -> None:
    Keys.create(workspace.stack, workspace.state)
    deployed(workspace, BOOTSTRAP.script().replace(keystone.MEMBER_PROJECT, ""))
    login = account.login(workspace)
    assert (login.user, login.member_request()) == ("halab", login.request())


def test_a_stack_that_is_not_up_has_no_login(workspace: Workspace) -> None:
    with pytest.raises(RefusedError, match="no keys"):
        account.login(workspace)


def test_only_the_step_that_sets_admin_s_first_password_holds_it() -> None:
    assert [step for step in plan(TOPOLOGY).steps if keystone.ADMIN in step.secrets] == [BOOTSTRAP]
