"""Where a keystone node gets its fernet and credential keys: the steps run by bash, with SSH to the peers faked."""

from __future__ import annotations

import base64
import getpass
import grp
import os
import subprocess
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography.fernet import Fernet

from halab.components.bootstrap import secret_values, secrets_file
from halab.components.model.secrets import Secrets
from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.variant import Service, load
from tests.recipe.support.rebuild import PROJECT, Witness

TOPOLOGY = derive(load(PROJECT, "collapsed"))
NODES = [node.name for node in TOPOLOGY.running(Service.KEYSTONE)]
SECRETS = Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC))
Keys = dict[str, str]
FIRST = {f"{name}-keys/{n}": SECRETS.value(f"{name.upper()}_{n}") for name in ("fernet", "credential") for n in (0, 1)}
#: Runs the command that the peer's authorized key is bound to. A peer without that file does not answer.
SSH = """#!/bin/bash
for word; do [[ $word != HostKeyAlias=* ]] || peer=${word#*=}; done
echo "ssh $*" >>"$FAKE/asked"
[[ $(cat "$FAKE/../../$peer/ssh/authorized_keys2") =~ ^restrict,command=\\"(.*)\\"\\ ssh-ed25519 ]] || exit 255
exec bash -c "${BASH_REMATCH[1]}"
"""


class Node(Witness):
    def __init__(self, root: Path) -> None:
        (root / "keystone").mkdir(parents=True)
        super().__init__(root)
        self.edits |= {"/etc/keystone": f"{root}/keystone", "/etc/halab": f"{root}/etc", "/root/.ssh": f"{root}/ssh"}
        self.edits['"$OWNER:$OWNER"'] = f"{getpass.getuser()}:{grp.getgrgid(os.getgid()).gr_name}"
        self.edits["retry_until 120"] = "retry_until 0"
        self.edits['run_action "$@"'] = 'put_files() { :; }; configure_api() { :; }; sync() { :; }; run_action "$@"'
        (root / "bin" / "ssh").write_text(SSH)
        (root / "bin" / "ssh").chmod(0o755)
        (root / "etc").mkdir()
        names = {name for step in plan(TOPOLOGY).steps if step.node == root.name for name in step.secrets}
        (root / "etc" / "secrets.env").write_text(secrets_file(names, secret_values(TOPOLOGY, SECRETS)).content)

    def step(self, action: str) -> subprocess.CompletedProcess[str]:
        return self.run(TOPOLOGY, f"keystone.{action}@{self.root.name}", action)

    @property
    def keys(self) -> Keys:
        return {f"{path.parent.name}/{path.name}": path.read_text() for path in self.root.glob("keystone/*/*")}

    def holds(self, keys: Keys) -> None:
        for name, key in keys.items():
            (self.root / "keystone" / name).parent.mkdir(exist_ok=True)
            (self.root / "keystone" / name).write_text(key)


def rotated(*numbers: int) -> Keys:
    return {f"{name}-keys/{n}": Fernet.generate_key().decode() for name in ("fernet", "credential") for n in numbers}


@pytest.fixture
def nodes(tmp_path: Path) -> list[Node]:
    made = [Node(tmp_path / name) for name in NODES]
    for node in made:
        assert node.step("share").returncode == 0
    return made


def silence(node: Node) -> None:
    (node.root / "ssh" / "authorized_keys2").unlink()


def test_the_nodes_of_a_new_cloud_all_get_the_first_keys(nodes: list[Node]) -> None:
    for node in nodes:
        assert node.step("configure").returncode == 0
        assert node.keys == FIRST
    assert {path.stat().st_mode & 0o777 for path in nodes[0].root.glob("keystone/**/*")} == {0o700, 0o600}


def test_rotated_keys_stay_and_no_peer_is_asked(nodes: list[Node]) -> None:
    nodes[0].holds(keys := rotated(0, 2, 3))
    assert nodes[0].step("configure").returncode == 0
    assert (nodes[0].keys, nodes[0].asked) == (keys, [])


@pytest.mark.parametrize("newest", [1, 2])
def test_a_new_node_takes_the_newest_keys_of_its_peers_and_shows_them_nowhere(nodes: list[Node], newest: int) -> None:
    nodes[3 - newest].holds(rotated(0, 8, 9))
    nodes[newest].holds(keys := rotated(0, 9, 10))
    done = nodes[0].step("configure")
    assert (done.returncode, nodes[0].keys) == (0, keys)
    shown = "".join((done.stdout, done.stderr, *nodes[0].asked, *map(Path.read_text, nodes[0].root.glob("log/*"))))
    assert not [key for key in keys.values() if key in shown]


def test_one_peer_with_keys_is_enough_and_only_the_missing_repository_is_filled(nodes: list[Node]) -> None:
    nodes[0].holds(own := {"fernet-keys/7": Fernet.generate_key().decode()})
    nodes[2].holds(keys := rotated(0, 2, 3))
    silence(nodes[1])
    assert nodes[0].step("configure").returncode == 0
    assert nodes[0].keys == own | {name: key for name, key in keys.items() if name.startswith("credential")}


def test_while_a_peer_that_may_have_keys_is_silent_the_step_fails_and_writes_none(nodes: list[Node]) -> None:
    silence(nodes[1])
    done = nodes[0].step("configure")
    assert (done.returncode, nodes[0].keys) == (1, {})
    assert "no answer from controller-2, whose fernet keys may have been rotated" in done.stderr


def test_a_node_knows_its_peers_host_keys_and_asks_only_after_they_can_answer(nodes: list[Node]) -> None:
    known = (nodes[0].root / "etc" / "keystone_ssh.hosts").read_text().splitlines()
    assert known == [f"{name} {SECRETS.ssh_public(name)}" for name in NODES]
    assert base64.b64decode(SECRETS.value("KEYSTONE_SSH")).decode() != SECRETS.ssh_private("client")
    assert {f"keystone.share@{name}" for name in NODES} <= plan(TOPOLOGY).by_name[
        "keystone.configure@controller-1"
    ].after
