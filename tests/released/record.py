"""`python -m tests.released.record COMMIT` pins a release that is listed in RELEASES.

It extracts the commit and lets that commit's own code describe its surface and write the samples. The real program
runs with providers that only take notes. Images, RAM files and all measured times in a sample are made up.
"""

from __future__ import annotations

import ast
import importlib
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any
from unittest import mock

from tests.released import (
    FIRST_RELEASES,
    HERE,
    ORIGIN,
    PASSPHRASE,
    RELEASES,
    SNAPSHOT,
    STACK,
    inputs,
    json_keys,
    observe,
    python_api,
    unpack,
)
from tests.released.observe import module

_SERVICES = ["galera", "rabbitmq", "memcached", "haproxy", "keystone", "glance", "placement"]
_ROLES = {
    "controller": {"count": 1, "cluster": "core", "membership": "full", "services": _SERVICES},
    "storage": {"count": 1, "services": ["nfs"]},
}
_WHEN = "2026-12-01T12:00:00Z"


def _up(commit: str, domain_type: str) -> Any:
    """Bring the stack up, and return its workspace."""
    noted = importlib.import_module("tests.engine.noted_stack")
    stack = noted.Stack(ORIGIN, STACK)
    stack.edit(["trial"], True)
    stack.edit(["roles"], _ROLES)
    workspace = stack.workspace
    with mock.patch("secrets.token_hex", return_value=PASSPHRASE):
        workspace.passphrase()
    checkpoints = workspace.checkpoint.parents[1]
    checkpoints.mkdir(parents=True)
    (ORIGIN / "pulumi").symlink_to(checkpoints)
    engine, uri = stack.engine(), "qemu:///system"
    if domain_type == "lxc":
        for image in {node.image for node in workspace.topology.nodes}:
            stem = module("image.cache").layer_directory(module("image.spec").root(image), ORIGIN / "cache")
            Path(f"{stem}-20261201T120000", "root").mkdir(parents=True)
        workspace.paths.etc.mkdir(parents=True)
        workspace.paths.lxc_conf.touch()
        uri = workspace.paths.uri
        engine._env |= {"HALAB_LIBVIRT_URI": uri, "HALAB_DOMAIN_TYPE": "lxc"}
    if commit not in FIRST_RELEASES:
        workspace = workspace.timed(domain_type)
        workspace.describe()
    summary = engine.up()
    assert summary.ok, summary.failures
    if commit in FIRST_RELEASES:
        module("stack.workspace").write_text(workspace.description, stack.file.read_text())
    times = dict.fromkeys(("since", "built", "verified", "used"), _WHEN)
    hypervisor = "embedded" if domain_type == "lxc" else uri
    workspace.note(hypervisor=hypervisor, engine="embedded", owner="alice", fenced={"controller-1": 4.2}, **times)
    if Path("src/halab/admission/tags.py").exists():
        module("admission.tags").write(workspace)
    return workspace


def _history(workspace: Any, resources: list[dict[str, Any]], domain_type: str) -> None:
    timing, report = module("stack.timing"), module("up.report")
    urns = [resource["urn"] for resource in resources if resource.get("custom")]
    steps = tuple(timing.StepTime(urn, start, start + 1.0) for start, urn in enumerate(urns))
    times = timing.RunTimes(steps, 2, timing.dependencies(resources), timing.CpuTime(20.0, 2.0))
    report.note_times(workspace, times, domain_type, report.Parts(), ok=True)
    module("stack.workspace").write_json(workspace.history, asdict(timing.History().learn(times)))


def _snapshot(workspace: Any, domain_type: str) -> None:
    manifest, intent = module("snapshot.manifest"), module("stack.intent")
    place, nodes = module("snapshot.store").named(workspace.state, STACK, SNAPSHOT), workspace.topology.nodes
    containers = domain_type == "lxc"
    for node in nodes:
        file = place.folder / (f"pool/{node.domain}.tar" if containers else f"ram/{node.name}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(node.name)
    module("snapshot.state").keep(workspace, place.folder)
    disks = {node.name: () if containers else (f"{node.domain}.qcow2",) for node in nodes}
    layers = {disk: module("snapshot.disks").layer_of(disk, "1") for own in disks.values() for disk in own}
    made = manifest.Manifest(
        stack=STACK,
        cloud=STACK,
        name=SNAPSHOT,
        golden="",
        created=_WHEN,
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
    intent.note(workspace, intent.Intent("restore", str(place.folder), intent.Phase.RETURNING, layers))
    # In its own place it would mark the whole sample as an interrupted restore.
    intent.file(workspace).rename(ORIGIN / "snapshot.json")


def _fault(workspace: Any, domain_type: str) -> None:
    result = module("fault.result")
    survived = importlib.import_module("tests.released.documents").fault_result(
        fault="proxy-kill",
        stack=STACK,
        variant=STACK,
        began=_WHEN,
        victims=("controller-1",),
        held={"controller-1": ["the VIP's owner"]},
        limitation="",
        accelerator=domain_type,
        profile=str(workspace.topology.timing.profile),
        versions=module("stack.provenance").versions(workspace),
        version=result.VERSION,
        **result.deployed(workspace),
    )
    result.write(workspace, survived)


def _first_fault(workspace: Any, domain_type: str) -> None:
    result, outage = module("fault.result"), module("fault.outage")
    samples = [outage.Sample(at, 0.01, "timed out" * (0 <= at < 7)) for at in range(-5, 20)]
    course = mock.Mock(victims=("controller-1",), fenced={}, steady=7.0, well=12.0, ended=20.0, hands=[], events=[])
    found = result.from_course(
        course,
        {"ping": outage.summary(samples, -5.0, 20.0)},
        fault="proxy-kill",
        stack=STACK,
        variant=STACK,
        began=_WHEN,
        seed=1,
        ok=True,
        problem="",
        goals={"ping": 20},
        acknowledged=40,
        lost=0,
        checks=(),
        probe_limit=2.0,
        accelerator=domain_type,
        host=result.host(),
        versions=result.versions(workspace),
        key="0123456789ab",
    )
    result.write(workspace, found)


def _sample(commit: str, domain_type: str, archive: Path) -> dict[str, bool]:
    """Write a sample, and return for each stack output whether it is secret."""
    workspace = _up(commit, domain_type)
    resources = json.loads(workspace.checkpoint.read_text())["checkpoint"]["latest"]["resources"]
    _history(workspace, resources, domain_type)
    _snapshot(workspace, domain_type)
    write_fault = _first_fault if commit in FIRST_RELEASES else _fault
    write_fault(workspace, domain_type)
    secrets = importlib.import_module("components.secrets")
    special = (getattr(secrets, name, None) for name in ("CA_PEM", "OVN_PEM", "CONSOLE_PEM", "NOVA_SSH"))
    names = ["KEYSTONE_ADMIN", "KEYSTONE_DB", *secrets.KEYS, *secrets.FERNET, *filter(None, special)]
    keys = module("stack.keys").Keys.load(STACK, workspace.state)
    expected = {
        "secret_names": names,
        "secrets": observe.secret_digests(keys.secrets, names),
        "nodes": {
            node.name: [node.domain, node.uuid, str(node.ip), node.nics[0].mac] for node in workspace.topology.nodes
        },
    }
    if commit not in FIRST_RELEASES:
        expected |= {"cloud_id": keys.secrets.cloud_id, "profile": workspace.topology.timing.profile}
    (ORIGIN / "expected.json").write_text(json.dumps(expected, indent=1))
    with tarfile.open(archive, "w:xz") as out:
        for name in ("state", "cache", "snapshot.json", "expected.json"):
            out.add(ORIGIN / name, name, filter=lambda entry: None if entry.name.endswith((".bak", ".lock")) else entry)
    outputs = next(resource["outputs"] for resource in resources if resource["type"] == "pulumi:pulumi:Stack")
    return {name: isinstance(value, dict) and "ciphertext" in value for name, value in outputs.items()}


def _literal_keys(name: str) -> list[str]:
    """The keys of the document that a module prints, as far as its source spells them out."""
    nodes = list(ast.walk(ast.parse(Path(module(name).__file__).read_text())))
    assigned = {
        ast.unparse(node.targets[0] if isinstance(node, ast.Assign) else node.target): node.value
        for node in nodes
        if isinstance(node, ast.Assign | ast.AnnAssign)
    }

    def keys(node: ast.expr | None) -> list[str]:
        if isinstance(node, ast.Name):
            return keys(assigned[node.id])
        pairs = zip(node.keys, node.values, strict=True) if isinstance(node, ast.Dict) else ()
        return [key for literal, value in pairs for key in ([ast.literal_eval(literal)] if literal else keys(value))]

    (call,) = (node for node in nodes if isinstance(node, ast.Call) and ast.unparse(node.func) == "json.dumps")
    return keys(call.args[0])


def _first_json_keys(commit: str) -> dict[str, list[str]]:
    with tempfile.TemporaryDirectory() as folder:
        unpack(commit, "qemu", Path(folder))
        documents = observe.first_documents(Path.cwd(), Path(folder))
    found = {name: [*(document[0] if isinstance(document, list) else document)] for name, document in documents.items()}
    found["up"] = found["replace"] = [*found.pop("up without golden"), *_literal_keys("up.up")]
    found |= {"fork": _literal_keys("snapshot.fork"), "recover": _literal_keys("fault.recover.command")}
    for command, name in (("fault run", "fault.command"), ("replace", "up.replace")):
        source = Path("src/halab", *name.split(".")).with_suffix(".py")
        if source.exists() and '"results"' in source.read_text():
            found[f"{command} A B"] = [*found[command], "results"]
    return found


def _json_sections(commit: str) -> dict[str, dict[str, Any]]:
    with tempfile.TemporaryDirectory() as folder:
        unpack(commit, "qemu", Path(folder))
        documents = importlib.import_module("tests.released.documents").printed(Path.cwd(), Path(folder))
    rows = {name: document[0] if isinstance(document, list) else document for name, document in documents.items()}
    return {
        "json": {name: list(row) for name, row in rows.items()},
        "json_paths": {name: json_keys.paths(document) for name, document in documents.items()},
    }


def _interface_sections() -> dict[str, dict[str, Any]]:
    objects = python_api.public()
    return {
        "python_names": python_api.names(objects),
        "python_signatures": python_api.signatures(objects),
        "component_arguments": inputs.typed_keys(module("pulumi").CloudArgs),
        "pytest": inputs.pytest_plugin(Path.cwd()),
        "environment": inputs.environment_variables(Path.cwd()),
    }


def _placement(file: Path) -> None:
    """Write the description of a cloud on several hosts."""
    with tempfile.TemporaryDirectory() as state:
        workspace = module("stack.workspace").Workspace.load(Path.cwd(), "three-hosts", Path(state))
        workspace.describe()
        file.write_text(workspace.description.read_text())


def _record(commit: str) -> None:
    assert Path(module("errors").__file__).is_relative_to(Path.cwd()), "another halab than the release is imported"
    (HERE / commit).mkdir(exist_ok=True)
    for domain_type in RELEASES[commit]:
        ORIGIN.mkdir()
        try:
            outputs = _sample(commit, domain_type, HERE / commit / f"{domain_type}.tar.xz")
        finally:
            shutil.rmtree(ORIGIN)
    surface: dict[str, dict[str, Any]] = {
        "commands": observe.commands(),
        "stack_file": observe.stack_file_keys(),
        "outputs": outputs,
    }
    if commit in FIRST_RELEASES:
        surface["json"] = _first_json_keys(commit)
    else:
        surface |= _json_sections(commit) | _interface_sections()
        _placement(HERE / commit / "three-hosts.yaml")
        importlib.import_module("tests.released.own_changes").record(HERE / commit / "own-changes.tar.xz")
    sections = (
        f'"{name}": {{\n'
        + ",\n".join(f" {json.dumps(key)}: {json.dumps(value)}" for key, value in rows.items())
        + "\n}"
        for name, rows in surface.items()
    )
    (HERE / commit / "surface.json").write_text("{\n" + ",\n".join(sections) + "\n}\n")


def main(commit: str) -> None:
    if os.environ.get("HALAB_RECORDING") == commit:
        _record(commit)
        return
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.run(["git", "archive", commit], cwd=HERE.parents[1], capture_output=True, check=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        shutil.rmtree(Path(folder, "tests", "released"), ignore_errors=True)
        Path(folder, "tests", "released").symlink_to(HERE)
        environment = {**os.environ, "HALAB_RECORDING": commit, "PYTHONPATH": f"{folder}/src"}
        subprocess.run([sys.executable, "-m", "tests.released.record", commit], cwd=folder, env=environment, check=True)


if __name__ == "__main__":
    main(sys.argv[1])
