"""A stack's tags, as `pulumi stack tag ls` reads them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from halab.admission import admission, tags
from halab.stack.workspace import Workspace
from tests.backends import backend_of
from tests.pure.support.stacks import PROJECT


@pytest.fixture
def workspace(state: Path, monkeypatch: pytest.MonkeyPatch) -> Workspace:
    """Of a stack that ada brought up."""
    monkeypatch.setenv("HALAB_STATE", str(state))
    made = Workspace.load(PROJECT, "endpoint")
    made.note(owner="ada", since="2026-12-01T10:00:00Z")
    return made


def file(workspace: Workspace) -> Path:
    return workspace.engine_state / ".pulumi/stacks/halab/endpoint.pulumi-tags"


def test_a_stack_is_tagged_with_architecture_owner_and_creation_beside_the_users_own_tags(workspace: Workspace) -> None:
    own = {"architecture": "endpoint", "owner": "ada", "created": "2026-12-01T10:00:00Z"}
    tags.write(workspace)
    assert json.loads(file(workspace).read_text()) == {"version": 1, "tags": own}
    file(workspace).write_text('{"version": 1, "tags": {"owner": "an earlier one", "ticket": "17"}}')
    tags.write(workspace)
    assert json.loads(file(workspace).read_text())["tags"] == own | {"ticket": "17"}


@pytest.mark.parametrize("engine", ["cli", "embedded"])
def test_every_up_tags_its_stack(workspace: Workspace, engine: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "refuse", lambda *arguments, **options: [])
    with admission.admitted(workspace, backend_of(workspace, "test:///default"), engine, overcommit=False):
        assert json.loads(file(workspace).read_text())["tags"]["architecture"] == "endpoint"


@pytest.mark.parametrize("text", ["{", "[]", '{"version": 2, "tags": {}}'])
def test_a_file_that_is_not_understood_is_left_alone(workspace: Workspace, text: str) -> None:
    file(workspace).parent.mkdir(parents=True)
    file(workspace).write_text(text)
    tags.write(workspace)
    assert file(workspace).read_text() == text
