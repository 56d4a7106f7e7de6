"""`down` on a libvirt that is not halab's own, with the state lost: what carries the stack's names goes, no more."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from halab.backend import objects
from halab.backend.hypervisor import Hypervisor
from halab.cli.down import take_down
from halab.components.model.identity import object_uuid
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.embedded.engine.state import STACK_TYPE, Resource
from halab.embedded.engine.storage.checkpoint import Sealer, Store
from halab.embedded.engine.storage.cipher import Cipher
from halab.embedded.providers.libvirt.host import api
from halab.embedded.providers.libvirt.host import define as define_domain
from halab.embedded.providers.libvirt.seed import seed_iso
from halab.snapshot.storage import disks
from halab.stack import hypervisors
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from tests.engine.private_libvirt import libvirtd, needs_libvirt

ROOT = Path(__file__).parents[2]
pytestmark = [needs_libvirt, pytest.mark.usefixtures("quick_keys")]


@pytest.fixture
def hypervisor() -> Iterator[Hypervisor]:
    """A private libvirtd in the place of the system's."""
    with libvirtd("host") as made:
        yield made


def owner(name: str) -> str:
    return f"<metadata><halab:owner xmlns:halab='urn:halab:owner' stack='{name}' node='n'/></metadata>"


def named(workspace: Workspace, hypervisor: Hypervisor) -> list[objects.Object]:
    return objects.named(workspace.topology, hypervisor.uri, hypervisors.owner_of(workspace))


def define(workspace: Workspace, uri: str, mark: str) -> str:
    """One domain, one network, and the pool with a volume, as an up with the stack's keys makes them; `mark` is whose
    they are. Returns the pool's UUID."""
    topology, cloud_id = workspace.topology, Keys.create(workspace.stack, workspace.state).secrets.cloud_id
    node = topology.nodes[0]
    uuids = [object_uuid(cloud_id, name) for name in (node.domain, topology.cloud.name)]
    of_domain, of_network, of_pool = (*uuids, cloud_id) if cloud_id else (node.uuid, uuid4(), uuid4())
    connection = api().open(uri)
    define_domain(
        connection,
        f"<domain type='qemu'><name>{node.domain}</name><uuid>{of_domain}</uuid>{mark}"
        "<memory unit='MiB'>16</memory><os><type arch='x86_64' machine='pc'>hvm</type></os></domain>",
    )
    network = topology.cloud
    connection.networkDefineXML(
        f"<network><name>{network.name}</name><uuid>{of_network}</uuid>{mark}"
        f"<bridge name='{network.bridge}'/><dns enable='no'/></network>"
    ).create()
    pool = connection.storagePoolDefineXML(
        f"<pool type='dir'><name>{topology.prefix}</name><uuid>{of_pool}</uuid>"
        f"<target><path>/var/lib/libvirt/images/{topology.prefix}</path></target></pool>"
    )
    pool.build()
    pool.create()
    volume(connection, topology.prefix, f"{topology.prefix}-root.qcow2")
    connection.close()
    return str(of_pool)


def volume(connection: Any, pool: str, name: str) -> None:
    text = f"<volume><name>{name}</name><capacity unit='MiB'>1</capacity></volume>"
    connection.storagePoolLookupByName(pool).createXML(text)


def workspace_of(name: str, hypervisor: Hypervisor) -> Workspace:
    stack = replace(load(ROOT, "collapsed"), name=name)
    return Workspace(ROOT, derive(stack), hypervisor.paths.root.parent.parent)


def test_only_what_carries_this_stack_s_names_is_removed(hypervisor: Hypervisor) -> None:
    mine, other = (workspace_of(name, hypervisor) for name in ("mine", "mine-2"))
    for workspace in (mine, other):
        define(workspace, hypervisor.uri, owner(workspace.stack))
    before = named(other, hypervisor)
    assert sorted(one.kind for one in before) == ["domain", "network", "pool", "volume"]
    assert not any(one.stranger for one in before)
    assert objects.remove(hypervisor.uri, named(mine, hypervisor)) == []
    assert named(mine, hypervisor) == []
    assert named(other, hypervisor) == before
    assert not (hypervisor.paths.pool / mine.topology.prefix).exists()


@pytest.mark.parametrize(("mark", "seen"), [("", "without halab's mark"), (owner("theirs"), "of stack theirs")])
def test_what_has_the_names_and_another_s_mark_is_left_and_named(hypervisor: Hypervisor, mark: str, seen: str) -> None:
    mine = workspace_of("mine", hypervisor)
    topology, connection = mine.topology, api().open(hypervisor.uri)
    define_domain(
        connection,
        f"<domain type='qemu'><name>{topology.nodes[0].domain}</name>{mark}<memory unit='MiB'>16</memory>"
        "<os><type arch='x86_64' machine='pc'>hvm</type></os></domain>",
    )
    connection.networkDefineXML(
        f"<network><name>{topology.cloud.name}</name>{mark}<bridge name='theirs0'/><dns enable='no'/></network>"
    )
    connection.storagePoolDefineXML(
        f"<pool type='dir'><name>{topology.prefix}</name><target><path>/var/lib/libvirt/images/t</path></target></pool>"
    )
    found = named(mine, hypervisor)
    assert {one.kind: one.stranger for one in found} == {
        "domain": seen,
        "network": seen,
        "pool": "its folder is /var/lib/libvirt/images/t",
    }
    assert objects.remove(hypervisor.uri, found) == []
    assert named(mine, hypervisor) == found
    connection.close()


def test_a_network_that_an_old_libvirt_kept_without_its_mark_is_known_by_its_bridge(hypervisor: Hypervisor) -> None:
    mine = workspace_of("mine", hypervisor)
    connection = api().open(hypervisor.uri)
    network = mine.topology.cloud
    uuid = object_uuid(Keys.create(mine.stack, mine.state).secrets.cloud_id, network.name)
    connection.networkDefineXML(
        f"<network><name>{network.name}</name><uuid>{uuid}</uuid>"
        f"<bridge name='{network.bridge}'/><dns enable='no'/></network>"
    )
    connection.close()
    (found,) = named(mine, hypervisor)
    assert not found.stranger


def test_a_file_that_somebody_put_into_the_stack_s_pool_stays_with_the_pool(hypervisor: Hypervisor) -> None:
    mine = workspace_of("mine", hypervisor)
    define(mine, hypervisor.uri, owner("mine"))
    connection = api().open(hypervisor.uri)
    volume(connection, mine.topology.prefix, "thesis.qcow2")
    connection.close()
    (problem,) = objects.remove(hypervisor.uri, named(mine, hypervisor))
    assert "still holds thesis.qcow2" in problem
    left = named(mine, hypervisor)
    assert [str(one) for one in left] == ["pool halab-mine", "volume thesis.qcow2 (not created by halab)"]
    assert (hypervisor.paths.pool / "halab-mine" / "thesis.qcow2").exists()


def test_a_down_without_a_state_leaves_what_is_another_s_and_says_so(hypervisor: Hypervisor) -> None:
    mine = workspace_of("mine", hypervisor)
    define(mine, hypervisor.uri, owner("mine"))
    connection = api().open(hypervisor.uri)
    theirs = mine.topology.nodes[1].domain
    define_domain(
        connection,
        f"<domain type='qemu'><name>{theirs}</name><memory unit='MiB'>16</memory>"
        "<os><type arch='x86_64' machine='pc'>hvm</type></os></domain>",
    )
    mine.note(hypervisor=hypervisor.uri)
    assert not (said := take_down(mine)).left
    assert said.not_ours == (f"domain {theirs} (without halab's mark)",)
    assert [domain.name() for domain in connection.listAllDomains()] == [theirs]
    connection.close()


def known_state(workspace: Workspace, uri: str, *more: tuple[str, str]) -> str:
    """A state that knows where the stack is, and `more` libvirt resources by kind and id."""
    root = f"urn:pulumi:{workspace.stack}::halab::pulumi:pulumi:Stack::halab-{workspace.stack}"
    provider = f"urn:pulumi:{workspace.stack}::halab::pulumi:providers:libvirt::libvirt"
    resources = (
        Resource(root, STACK_TYPE, False),
        Resource(provider, "pulumi:providers:libvirt", True, id="p1", inputs={"uri": uri}, parent=root),
        *(
            Resource(
                f"urn:pulumi:{workspace.stack}::halab::libvirt:index/{kind}::it",
                f"libvirt:index/{kind}",
                True,
                id=id_,
                outputs={"pool": workspace.topology.prefix},
                parent=root,
                provider=f"{provider}::p1",
            )
            for kind, id_ in more
        ),
    )
    cipher = Cipher.new(workspace.passphrase())
    Store(workspace.checkpoint, f"organization/halab/{workspace.stack}").write(Sealer(cipher), resources, ())
    return workspace.checkpoint.read_text()


def asking_for(workspace: Workspace, uri: str) -> Workspace:
    """The same, with a stack file that names its libvirt."""
    stack = workspace.topology.stack
    return replace(workspace, topology=derive(replace(stack, hypervisor=replace(stack.hypervisor, uri=uri))))


#: What is left of a state that is damaged, by what became of it.
DAMAGED: dict[str, Callable[[str], str | None]] = {
    "gone": lambda text: None,
    "empty": lambda text: "",
    "cut short": lambda text: text[: len(text) // 2],
    "another document": lambda text: "[]",
    "of another shape": lambda text: '{"version": 3, "checkpoint": {"latest": {"resources": 7}}}',
    "without its objects": lambda text: text,
}


@pytest.mark.parametrize("recorded", [True, False], ids=["recorded", "nothing-recorded"])
def test_a_down_with_any_damage_to_its_state_takes_all_of_the_stack_and_nothing_else(
    hypervisor: Hypervisor, recorded: bool
) -> None:
    mine, other = (workspace_of(name, hypervisor) for name in ("mine", "mine-2"))
    # where an up would make it, which is what is left to go by
    mine = asking_for(mine, hypervisor.uri)
    define(other, hypervisor.uri, owner("mine-2"))
    theirs = named(other, hypervisor)
    for what, damage in DAMAGED.items():
        define(mine, hypervisor.uri, owner("mine"))
        left = damage(known_state(mine, hypervisor.uri))
        if left is None:
            mine.checkpoint.unlink()
        else:
            mine.checkpoint.write_text(left)
        if recorded:
            mine.note(hypervisor=hypervisor.uri)
        assert not (said := take_down(mine)).left, what
        assert not said.not_ours, what
        assert named(mine, hypervisor) == [], what
        assert not mine.paths.root.exists(), what
        assert not mine.checkpoint.exists(), what
        assert named(other, hypervisor) == theirs, what


def test_a_down_of_a_stack_that_was_never_up_here_touches_none_of_its_name(hypervisor: Hypervisor, state: Path) -> None:
    """It is another user's, whose state is elsewhere."""
    mine = workspace_of("mine", hypervisor)
    define(mine, hypervisor.uri, owner("mine"))
    found = named(mine, hypervisor)
    theirs = replace(asking_for(mine, hypervisor.uri), state=state)
    assert not take_down(theirs).left
    assert named(mine, hypervisor) == found


def make_older(workspace: Workspace) -> Keys:
    """The stack has keys as halab 0.2.0 wrote them, so its cloud has no id."""
    seed = Keys.create(workspace.stack, workspace.state).folder / "seed.json"
    seed.write_text(json.dumps({key: value for key, value in json.loads(seed.read_text()).items() if key != "version"}))
    return Keys.create(workspace.stack, workspace.state)


@pytest.mark.parametrize("older", [False, True], ids=["with an id", "older"])
def test_a_second_user_s_keys_record_and_stale_state_delete_nothing_of_the_first_user_s_cloud(
    hypervisor: Hypervisor, state: Path, older: bool
) -> None:
    first = workspace_of("lab", hypervisor)
    second = replace(first, state=state)
    for workspace in (first, second) if older else ():
        make_older(workspace)
    first.note(cloud_id=define(first, hypervisor.uri, owner("lab")))
    found, disk = named(first, hypervisor), "/var/lib/libvirt/images/halab-lab/halab-lab-root.qcow2"
    layer = hypervisor.paths.pool / "halab-lab" / disks.layer_of("halab-lab-root.qcow2", "1")
    layer.touch()
    Keys.create(second.stack, second.state)
    second.note(hypervisor=hypervisor.uri)
    node = first.topology.nodes[0]
    known_state(
        second, hypervisor.uri, ("pool:Pool", str(uuid4())), ("volume:Volume", disk), ("domain:Domain", node.uuid)
    )
    assert not (said := take_down(second)).left
    assert f"domain {node.domain} (of another cloud with the same name)" in said.not_ours
    assert named(first, hypervisor) == found
    assert layer.exists()
    assert not second.paths.root.exists()


@pytest.mark.parametrize("proof", ["state", "seed"])
def test_an_older_cloud_is_known_by_its_state_or_by_the_ssh_key_in_its_seeds(
    hypervisor: Hypervisor, proof: str
) -> None:
    mine = workspace_of("mine", hypervisor)
    keys = make_older(mine)
    pool = define(mine, hypervisor.uri, owner("mine"))
    assert {one.stranger for one in named(mine, hypervisor)} == {objects.NAMESAKE}
    if proof == "state":
        known_state(mine, hypervisor.uri, ("pool:Pool", pool))
    else:
        seed = hypervisor.paths.pool / "halab-mine/halab-mine-controller-1-seed.iso"
        seed.write_bytes(seed_iso({"userData": keys.secrets.ssh_public("client")}))
        with closing(api().open(hypervisor.uri)) as connection:
            connection.storagePoolLookupByName("halab-mine").refresh()
    mine.note(hypervisor=hypervisor.uri)
    assert {one.stranger for one in named(mine, hypervisor)} == {""}
    assert not take_down(mine).left
    assert named(mine, hypervisor) == []
