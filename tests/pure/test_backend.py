"""halab's commands on a stack whose state is in the user's own file backend."""

import json
import os
import pty
import pwd
import subprocess
import sys
from pathlib import Path

import pytest

from halab import children
from halab.errors import NewerError, RefusedError
from halab.project import ROOT
from halab.stack import consistency, pulumi_backend, record
from halab.stack.workspace import Workspace

SECRETS = {"type": "passphrase", "state": {"salt": "v1:a"}}
POOL = {
    "type": "libvirt:index/pool:Pool",
    "urn": "urn:pulumi:collapsed::halab::halab:lab:Lab$libvirt:index/pool:Pool::pool",
}


def after_pulumi_up(state: Path, *others: dict[str, str], secrets: object = SECRETS) -> Workspace:
    workspace = Workspace.load(ROOT, "collapsed", state)
    file = pulumi_backend.state_file(state / "home", "collapsed")
    file.parent.mkdir(parents=True)
    deployment = {"secrets_providers": secrets, "resources": [POOL, *others]}
    file.write_text(json.dumps({"version": 3, "checkpoint": {"latest": deployment}}))
    workspace.note(hypervisor="embedded", engine="cli")
    (workspace.paths.root / "backend.json").write_text(f'{{"version": 1, "folder": "{state}/home"}}')
    return workspace


def test_the_state_is_found_by_a_note_of_version_1_and_a_newer_note_is_refused(state: Path) -> None:
    workspace = after_pulumi_up(state)
    assert workspace.checkpoint == state / "home/.pulumi/stacks/halab/collapsed.json"
    (workspace.paths.root / "backend.json").write_text('{"version": 2}')
    with pytest.raises(NewerError):
        record.refuse_newer(state, "collapsed")


@pytest.mark.parametrize("urn", ["aws:s3:Bucket::logs", "halab:lab:Lab$libvirt:index/pool:Pool::east/pool"])
def test_a_state_with_other_resources_than_the_cloud_s_is_left_alone(state: Path, urn: str) -> None:
    workspace = after_pulumi_up(state, {"type": "a:b:C", "urn": f"urn:pulumi:collapsed::halab::{urn}"})
    with pytest.raises(RefusedError, match="nothing but the cloud"):
        workspace.require_state()


def test_a_state_that_a_key_service_has_encrypted_is_left_alone(state: Path) -> None:
    assert not after_pulumi_up(state, secrets={"type": "cloud"}).in_users_backend


def test_without_a_terminal_the_user_s_passphrase_has_to_be_set(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PULUMI_CONFIG_PASSPHRASE", raising=False)
    monkeypatch.delenv("PULUMI_CONFIG_PASSPHRASE_FILE", raising=False)
    with pytest.raises(RefusedError, match="PULUMI_CONFIG_PASSPHRASE: not set"):
        after_pulumi_up(state).passphrase()
    assert not (state / "passphrase").exists()


def test_a_terminal_is_asked_for_the_user_s_passphrase_once_and_does_not_show_it(state: Path) -> None:
    after_pulumi_up(state)
    program = f"""
from pathlib import Path
from halab.stack.workspace import Workspace
for _ in range(2):
    print(Workspace.load(Path("{ROOT}"), "collapsed", Path("{state}")).passphrase())"""
    command = ["setsid", "--ctty", "--wait", sys.executable, "-c", program]
    keyboard, terminal = pty.openpty()
    with (
        subprocess.Popen(command, stdin=terminal, stdout=subprocess.PIPE, env=children.modules()) as process,
        open(terminal, "rb"),
        open(keyboard, "r+b", buffering=0) as user,
    ):
        assert user.read(100) == b"Pulumi's passphrase for the stack collapsed: "
        user.write(b"correct horse\n")
        assert process.communicate(timeout=60)[0] == b"correct horse\n" * 2
        assert user.read(100) == b"\r\n"


def test_an_emptied_stack_keeps_its_salt(state: Path) -> None:
    workspace = after_pulumi_up(state)
    consistency.empty(workspace)
    assert not workspace.made
    assert json.loads(workspace.checkpoint.read_text())["checkpoint"]["latest"]["secrets_providers"] == SECRETS


def test_a_backend_s_url_is_read_as_pulumi_reads_it() -> None:
    assert pulumi_backend.folder_of("file://~") == Path(pwd.getpwuid(os.getuid()).pw_dir).resolve()
    assert pulumi_backend.folder_of("file:///srv/my state?no_tmp_dir=true") == Path("/srv/my state")
    assert pulumi_backend.folder_of("file://.") == Path.cwd()
    assert pulumi_backend.folder_of("s3://bucket") is None
