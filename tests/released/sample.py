"""The sample of a cloud's state, with a snapshot and a fault's result.

The real program runs with providers that only take notes. Images, RAM files and all measured times are made up.
"""

from __future__ import annotations

import json
import shutil
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any
from unittest import mock

from halab.admission import tags
from halab.backend.kinds import NodeKind
from halab.components.model import secrets
from halab.fault import result
from halab.host.files import write_json
from halab.image import cache, spec
from halab.snapshot import manifest, state, store
from halab.snapshot.storage.disks import layer_of
from halab.stack import intent, provenance, timing
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.up import report
from tests.engine.noted_stack import Stack
from tests.released import PASSPHRASE, SNAPSHOT, STACK, documents, observe

_SERVICES = ["galera", "rabbitmq", "memcached", "haproxy", "keystone", "glance", "placement"]
_ROLES = {
    "controller": {"count": 1, "cluster": "core", "membership": "full", "services": _SERVICES},
    "storage": {"count": 1, "services": ["nfs"]},
}
WHEN = "2026-12-01T12:00:00Z"


@contextmanager
def archived(origin: Path, archive: Path, *names: str) -> Iterator[None]:
    """The block fills the new folder `origin`, whose entries with these names then go into the archive."""
    origin.mkdir()
    try:
        yield
        with tarfile.open(archive, "w:xz") as out:
            for name in names:
                out.add(origin / name, name, filter=_unless_transient)
    finally:
        shutil.rmtree(origin)


def _unless_transient(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    is_lock_file = entry.name.endswith(".lock") and not entry.size
    return None if is_lock_file or entry.name.endswith(".bak") else entry


def record(archive: Path, domain_type: str, origin: Path) -> dict[str, bool]:
    """Write a sample, and return for each stack output whether it is secret."""
    with archived(origin, archive, "state", "cache", "snapshot.json", "expected.json"):
        workspace = _up(origin, domain_type)
        resources = json.loads(workspace.checkpoint.read_text())["checkpoint"]["latest"]["resources"]
        _write_times(workspace, resources, domain_type)
        _write_snapshot(workspace, domain_type)
        # In its own place it would mark the whole sample as an interrupted restore.
        intent.file(workspace.paths).rename(origin / "snapshot.json")
        _write_fault(workspace, domain_type)
        (origin / "expected.json").write_text(json.dumps(_expected(workspace), indent=1))
    outputs = next(resource["outputs"] for resource in resources if resource["type"] == "pulumi:pulumi:Stack")
    return {name: isinstance(value, dict) and "ciphertext" in value for name, value in outputs.items()}


def _up(origin: Path, domain_type: str) -> Workspace:
    stack = Stack(origin, STACK)
    stack.edit(["trial"], True)
    stack.edit(["roles"], _ROLES)
    workspace = stack.workspace
    with mock.patch("secrets.token_hex", return_value=PASSPHRASE):
        workspace.passphrase()
    checkpoints = workspace.checkpoint.parents[1]
    checkpoints.mkdir(parents=True)
    (origin / "pulumi").symlink_to(checkpoints)
    engine = stack.engine()
    hypervisor = "qemu:///system"
    if domain_type == "lxc":
        for image in {node.image for node in workspace.topology.nodes}:
            stem = cache.layer_directory(spec.root(image), origin / "cache")
            Path(f"{stem}-20261201T120000", "root").mkdir(parents=True)
        workspace.paths.etc.mkdir(parents=True)
        workspace.paths.lxc_conf.touch()
        engine._env |= {"HALAB_LIBVIRT_URI": workspace.paths.uri, "HALAB_DOMAIN_TYPE": "lxc"}
        hypervisor = "embedded"
    workspace = workspace.timed(NodeKind(domain_type))
    workspace.describe()
    summary = engine.up()
    assert summary.ok, summary.failures
    times = dict.fromkeys(("since", "built", "verified", "used"), WHEN)
    workspace.note(hypervisor=hypervisor, engine="embedded", owner="alice", fenced={"controller-1": 4.2}, **times)
    tags.write(workspace)
    return workspace


def _write_times(workspace: Workspace, resources: list[dict[str, Any]], domain_type: str) -> None:
    urns = [resource["urn"] for resource in resources if resource.get("custom")]
    steps = tuple(timing.StepTime(urn, start, start + 1.0) for start, urn in enumerate(urns))
    times = timing.RunTimes(steps, 2, timing.dependencies(resources), timing.CpuTime(20.0, 2.0))
    report.note_times(workspace, times, domain_type, report.Parts(), ok=True)
    write_json(workspace.history, asdict(timing.History().learn(times)))


def _write_snapshot(workspace: Workspace, domain_type: str) -> None:
    """Also the intent of a restore of it."""
    place = store.named(workspace.state, STACK, SNAPSHOT)
    nodes = workspace.topology.nodes
    containers = domain_type == "lxc"
    for node in nodes:
        file = place.folder / (f"pool/{node.domain}.tar" if containers else f"ram/{node.name}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(node.name)
    state.keep(workspace, place.folder)
    disks = {node.name: () if containers else (f"{node.domain}.qcow2",) for node in nodes}
    layers = {disk: layer_of(disk, "1") for own in disks.values() for disk in own}
    made = manifest.Manifest(
        stack=STACK,
        cloud=STACK,
        name=SNAPSHOT,
        golden="",
        created=WHEN,
        root=str(workspace.paths.root),
        host=manifest.Host("embedded", domain_type, "", ""),
        well=True,
        memory=workspace.topology.memory,
        guests={node.name: manifest.Guest(node.domain, str(node.ip), "<domain/>", disks[node.name]) for node in nodes},
        layers=layers,
        networks={},
        pool="<pool/>",
        record=asdict(workspace.record()),
    )
    manifest.write(place.folder, replace(made, files=manifest.measure(place.folder, manifest.contents(place.folder))))
    intent.note(workspace.paths, intent.Intent("restore", str(place.folder), intent.Phase.RETURNING, layers))


def _write_fault(workspace: Workspace, domain_type: str) -> None:
    survived = documents.fault_result(
        fault="proxy-kill",
        stack=STACK,
        variant=STACK,
        began=WHEN,
        victims=("controller-1",),
        held={"controller-1": ["the VIP's owner"]},
        limitation="",
        starved="",
        accelerator=domain_type,
        profile=str(workspace.topology.timing.profile),
        versions=provenance.versions(workspace),
        version=result.VERSION,
        **result.deployed(workspace),
    )
    result.write(workspace, survived)


def _expected(workspace: Workspace) -> dict[str, object]:
    """What later releases must derive from the sample."""
    special = (secrets.CA_PEM, secrets.OVN_PEM, secrets.CONSOLE_PEM, secrets.NOVA_SSH)
    names = ["KEYSTONE_ADMIN", "KEYSTONE_DB", *secrets.KEYS, *secrets.FERNET, *special]
    keys = Keys.of(workspace)
    nodes = workspace.topology.nodes
    return {
        "secret_names": names,
        "secrets": observe.secret_digests(keys.secrets, names),
        "nodes": {node.name: [node.domain, node.uuid, str(node.ip), node.nics[0].mac] for node in nodes},
        "cloud_id": keys.secrets.cloud_id,
        "profile": workspace.topology.timing.profile,
    }
