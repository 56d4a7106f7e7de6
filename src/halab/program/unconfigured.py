"""A Pulumi stack that describes no cloud gets the default one. Its first update writes that into its stack file."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import yaml

from halab import debug
from halab.admission import new
from halab.backend.hypervisor.paths import state_folder
from halab.backend.network import claims
from halab.components import arguments
from halab.components.model.topology import derive
from halab.components.runtime import invocation
from halab.components.variant import CONFIG_KEY, document, load, parse, stack_file
from halab.components.variant.loading import PULUMI_KEYS
from halab.engines import config
from halab.host import owner
from halab.project import ROOT
from halab.stack.destroyed import destroyed
from halab.stack.workspace import DESCRIPTION


def describe(name: str, changes: object, source: str) -> dict[str, Any]:
    """`changes`: what the stack has under `halab:stack`, if anything. Raises StackError."""
    file = _file(name)
    if file.exists() and not is_blank(file):
        load(Path.cwd(), name)  # A misspelt or misplaced description must not pass for none.
    description = arguments.with_default_cloud(changes, ROOT, source)
    topology = derive(parse(name, description, source))
    if deployed := _deployed(name):
        return arguments.merge(deployed, changes if isinstance(changes, dict) else {})
    free = claims.moved(topology.networks, new.taken_by_others(Path.cwd(), name))
    if free:
        description["networks"] = {key: str(cidr) for key, cidr in free.items()} | description.get("networks", {})
    return description


def is_blank(file: Path) -> bool:
    """Whether a stack file has neither a cloud's description nor anything that may have been meant as one."""
    try:
        tree = _read(file)
    except OSError, ValueError:
        debug.handled()
        return False
    settings = tree.get("config") or {}
    if not isinstance(settings, dict) or tree.keys() - set(PULUMI_KEYS) or config.lookalikes(file):
        return False
    return not arguments.describes_cloud(settings.get(CONFIG_KEY))


def save(name: str, description: object) -> None:
    """Write the description into a blank stack file, where the user and halab's commands can change it."""
    file = _file(name)
    if not file.parent.is_dir() or not is_blank(file):
        return
    tree = _read(file)
    tree["config"] = {**(tree.get("config") or {}), CONFIG_KEY: description}
    try:
        owner.write(file, yaml.safe_dump(tree, sort_keys=False, default_flow_style=None, width=120))
    except OSError as error:
        invocation.warn(f"{file}: {error.strerror}; the cloud's description was not saved there")
    else:
        invocation.info(f"{name} had no description of a cloud; it is now in stacks/{file.name}")


def _file(name: str) -> Path:
    return stack_file(Path.cwd(), name, examples=False)


def _read(file: Path) -> dict[str, Any]:
    content = file.read_bytes() if file.exists() else b""
    has_yaml = any(line.partition(b"#")[0].strip() for line in content.splitlines())
    return document.tree(content) if has_yaml else {}


def _deployed(name: str) -> dict[str, Any]:
    """The description of a cloud that exists although this checkout lacks its file, or {}."""
    with debug.ignoring(OSError, ValueError, KeyError, TypeError):
        if not destroyed(state_folder(), name, name):
            return dict(_read(state_folder() / "stacks" / name / DESCRIPTION)["config"][CONFIG_KEY])
    return {}
