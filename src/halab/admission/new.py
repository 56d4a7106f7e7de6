"""Write the file of a stack of one's own."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

from halab import debug
from halab.admission import edit, sets
from halab.admission.known import known
from halab.admission.native import listing
from halab.admission.native.importing import Import
from halab.backend.hypervisor.paths import state_folder
from halab.backend.kinds import NodeKind
from halab.backend.machines import running
from halab.backend.network import claims, neighbourhood, routes
from halab.backend.network.claims import Claim, Taken
from halab.components.model.topology import Topology, derive
from halab.components.own import review
from halab.components.variant import CONFIG_KEY, Variant, document, layout, load, parse, schema, stack_file
from halab.components.variant.hosts import SYSTEM
from halab.components.variant.loading import described, example_files
from halab.components.variant.own import key_path
from halab.components.variant.problems import Odd, did_you_mean, shown
from halab.errors import DONE, RefusedError
from halab.host import owner
from halab.project import ROOT
from halab.provider import ProviderError
from halab.screen import text
from halab.stack import hypervisors

_TOP = ("config", CONFIG_KEY)
_OF_STACK_INIT = {"encryptionsalt", "secretsprovider", "encryptedkey"}


@dataclass(frozen=True, slots=True)
class Setting:
    """`--set roles.compute.count=2`: a key's path below the stack's description, and its value as YAML."""

    path: tuple[str, ...]
    value: object

    @classmethod
    def read(cls, argument: str) -> Setting:
        """Raises RefusedError for what is no setting."""
        key, equals, value = argument.partition("=")
        path = tuple(key.strip().split("."))
        if not equals or not all(path):
            raise RefusedError(f"--set: {argument!r}: a key and a value like roles.compute.count=2 are needed")
        found = document.read(value.encode(errors="replace"), (*_TOP, *path))
        if found.problems:
            raise RefusedError(f"--set {key}: {value!r}: a YAML value on one line is needed; {found.problems[0].rule}")
        for odd in _odd(found.root):
            raise RefusedError(f"--set {key}: {value!r}: {odd.rule}")
        return cls(key_path(key.strip(), found.root), found.root)


def _odd(value: object) -> Iterator[Odd]:
    if isinstance(value, Odd):
        yield value
    elif isinstance(value, dict | list):
        for one in value.values() if isinstance(value, dict) else value:
            yield from _odd(one)


def run(
    project: Path,
    name: str,
    variant: Variant | None,
    settings: Sequence[str],
    example: str | None = None,
    *,
    services: str = sets.CORE,
    ceph: bool = False,
    config: Path | None = None,
    list_only: bool = False,
) -> int:
    """`services`: a key of sets.SETS. `config`: a folder with a real cloud's files, which also choose a missing
    `variant`; with `list_only` they are listed, and nothing is written. Raises StackError for an invalid stack, and
    RefusedError for a clash."""
    path = stack_file(project, name, examples=False)
    source = str(path.relative_to(project))
    if path.parent == project / "shipped":
        raise RefusedError(f"{name}: one of halab's architectures has that name; choose another")
    pulumis = _written_by_pulumi(path) if path.exists() and not list_only else ""
    if pulumis is None:
        raise RefusedError(f"{name}: {source} already exists: edit it, or choose another name")
    if not list_only:
        owner.require_writable(path)
    given = [Setting.read(one) for one in settings]
    imported = Import.of(config) if config else None
    variant = variant or (imported.variant if imported else Variant.COLLAPSED)
    written = layout.spaced(_template(project, variant, example).read_text(encoding="utf-8-sig"))
    if services != sets.CORE or ceph:
        keys = sets.keys(_topology(project, name, written, source).stack, services, ceph=ceph)
        written = _with(written, [Setting(tuple(key.split(".")), value) for key, value in keys.items()])
    lines: list[str] = []
    of_files: tuple[str, ...] = ()
    if imported:
        # The keys that are set may add services, and outrank the files.
        written, reading = imported.into(written, _topology(project, name, _with(written, given), source))
        supplied = {setting.path for setting in given}
        lines = list((listing.whole if list_only else listing.summary)(reading, imported.folder, supplied))
        of_files = tuple(f"{'.'.join(key.path)}: " for key in reading.keys if key.path not in supplied)
    if list_only:
        _print(lines)
        return DONE
    written = _with(written, given)
    topology = _topology(project, name, written, source)
    if refusals := review.refusals(topology):
        raise RefusedError("\n".join(refusals))
    _refuse_existing(project, name)
    taken = taken_by_others(project, name)
    moved = claims.moved(topology.networks, taken)
    reasons = [clash.text for clash in claims.clashes(Claim.of(topology, SYSTEM), (), taken)]
    for key, network in moved.items():
        written = edit.put(written, (*_TOP, "networks", key), str(network))
    topology = _topology(project, name, written, source)
    left = [clash.text for clash in claims.clashes(Claim.of(topology, SYSTEM), (), taken)]
    owner.write(path, schema.MODELINE + pulumis + written.replace(schema.MODELINE, ""), "w" if pulumis else "x")
    with debug.ignoring(PermissionError):  # In a shared folder, another user has written it.
        owner.write(path.with_name(schema.FILE), schema.text())
    _print(lines)
    _tell(topology, source, topology.stack.variant, [line for line in reasons if line not in left])
    for line in (line for line in review.warnings(topology) if not line.startswith(of_files)):
        text.console().print(f"  warning: {line}", markup=False)
    for line in left:
        way = "this is fine on the embedded hypervisor; a system libvirtd needs up --overcommit"
        text.console().print(f"  note: {line}, and no other network is free: {way}")
    return DONE


def _print(lines: Sequence[str]) -> None:
    if lines:
        print("\n".join(lines))


def _written_by_pulumi(path: Path) -> str | None:
    """The text of a file that has only what `pulumi stack init` writes; None for any other."""
    try:
        tree = document.tree(path.read_bytes())
    except OSError, ValueError:
        debug.handled()
        return None
    return yaml.safe_dump(tree) if tree and tree.keys() <= _OF_STACK_INIT else None


def _template(project: Path, variant: Variant, example: str | None) -> Path:
    if example is None:
        load(project, variant.value)
        return stack_file(project, variant.value)
    files = example_files(ROOT) | example_files(project)
    if example not in files:
        raise RefusedError(f"--example: {shown(example)}: {did_you_mean(example, files)}there are: {', '.join(files)}")
    described(example, files[example].read_bytes(), str(files[example]))
    return files[example]


def _with(written: str, settings: Sequence[Setting]) -> str:
    for setting in settings:
        try:
            written = edit.put(written, (*_TOP, *setting.path), setting.value)
        except edit.EditError as error:
            raise RefusedError(f"--set {'.'.join(setting.path)}: {error}") from None
    return written


def _topology(project: Path, name: str, written: str, source: str) -> Topology:
    return derive(parse(name, document.tree(written.encode())["config"][CONFIG_KEY], source, project))


def _refuse_existing(project: Path, name: str) -> None:
    """Raises RefusedError for a name that is up without a file."""
    own = state_folder()
    if any(stack.name == name and stack.state == own and stack.traces for stack in known(project, running(), own)):
        how = "runs from the example" if name in example_files(project) else "still exists although its file is gone"
        raise RefusedError(
            f"{name}: a stack of that name {how}: ./halab down --stack {name} removes it, or choose another name"
        )


def taken_by_others(project: Path, name: str) -> list[Taken]:
    """What all other stacks have or would have, wherever they are, and this host's routes and libvirt's networks."""
    found: list[Taken] = []
    own = state_folder()
    for stack in known(project, running(), own):
        if stack.topology and (stack.name, stack.state) != (name, own):
            found += claims.taken_by(Claim.of(stack.topology, SYSTEM))
    bridges = {one.bridge for one in found}
    return [*found, *(one for one in _in_use() if one.bridge not in bridges)]


def _in_use() -> list[Taken]:
    try:
        if hypervisors.system_libvirtd_answers():
            return neighbourhood.addresses_in_use(SYSTEM)
    except ProviderError:
        debug.handled()  # it went away meanwhile: up looks again
    return routes.routes()


def _tell(topology: Topology, source: str, variant: Variant, reasons: Sequence[str]) -> None:
    console = text.console()
    name = topology.stack.name
    console.print(f"{source}: variant {variant}, {text.counted(len(topology.nodes), 'node')}, up to "
f"{NodeKind.KVM.memory(topology)} MiB of memory")  # fmt: skip
    for network in topology.networks:
        console.print(f"  {network.key:<6} {network.cidr}")
    for line in reasons:
        console.print(f"  chose another network, because {line.removeprefix('networks.')}")
    console.print("  its keys and passwords are created by its first up")
    console.print(f"  next: ./halab preview --stack {name} · ./halab up --stack {name}")
