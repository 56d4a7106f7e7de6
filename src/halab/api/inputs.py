"""Turns the arguments of `Cloud.up` and `Cloud.attach` into a workspace, and foreign errors into halab's."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import yaml

from halab import project as projects
from halab.admission import edit
from halab.backend.hypervisor.paths import HypervisorError, Paths, state_folder
from halab.components.model.topology import derive
from halab.components.variant import CONFIG_KEY, StackError, load, stack_file
from halab.components.variant.keys import STACK_NAME, STACK_NAME_RULE
from halab.components.variant.loading import described
from halab.components.variant.own import key_path
from halab.errors import HalabError, RefusedError, of_host
from halab.stack import settings
from halab.stack.record import refuse_newer
from halab.stack.workspace import DERIVED, Workspace

Folder = str | os.PathLike[str] | None
_LINKING = threading.Lock()


@contextmanager
def translated() -> Iterator[None]:
    """Only a bug in halab leaves the block as anything but a HalabError."""
    try:
        yield
    except StackError as error:
        raise RefusedError(str(error)) from None
    except (OSError, MemoryError, RuntimeError) as error:
        if known := of_host(error) or (HalabError(str(error)) if isinstance(error, OSError) else None):
            raise known from error
        raise


def folders(stack: str, project: Folder, state: Folder) -> tuple[Path, Path]:
    """The project and the state folder of a stack. Raises RefusedError if they or the environment break a rule."""
    if not STACK_NAME.fullmatch(stack):
        raise RefusedError(f"stack: {stack!r}: {STACK_NAME_RULE}")
    given = {name: os.fspath(path) for name, path in (("HALAB_PROJECT", project), ("HALAB_STATE", state)) if path}
    paths = settings.paths({**os.environ, **given})
    # A project that is named here need not have any stack file of its own.
    exempt = {"HALAB_PROJECT": ""} if project and os.path.isdir(project) else {}
    if problems := settings.problems({**os.environ, **given, **paths, **exempt}):
        raise RefusedError("\n".join(problems))
    root = Path(paths.get("HALAB_STATE") or state_folder())
    try:
        Paths.of(stack, root)
    except HypervisorError as error:
        raise RefusedError(str(error)) from None
    refuse_newer(root, stack)
    with _LINKING:
        return projects.current(paths.get("HALAB_PROJECT")), root


def workspace(stack: str, name: str, changes: Mapping[str, object], project: Path, state: Path) -> Workspace:
    """The stack `name`, from the file of `stack` with `changes` laid over it. Raises StackError or RefusedError."""
    own, shipped = stack_file(project, stack), projects.ROOT / "stacks"
    files = (own, shipped / own.name, shipped / "examples" / own.name) if STACK_NAME.fullmatch(stack) else ()
    file = next((file for file in files if file.is_file()), None)
    if file == own:
        load(project, stack)  # its errors name the lines of the user's file
    # A stack without a file may be a cloud that was derived earlier; otherwise loading it raises.
    text = file.read_text(encoding="utf-8-sig") if file else Workspace.load(project, stack, state).text
    if name != stack and stack_file(project, name, examples=False).exists():
        raise RefusedError(f"name: {name!r}: the project has a stack of that name; choose another")
    for key, value in changes.items():
        try:
            text = edit.put(text, ("config", CONFIG_KEY, *key_path(key, value)), value)
        except (edit.EditError, yaml.YAMLError) as error:
            raise RefusedError(f"set: {key}: {value!r}: {error}") from None
    if changes or name != stack or file != own:
        text = DERIVED + text.removeprefix(DERIVED)
    try:
        return Workspace(project, derive(described(name, text.encode(), stack, project)), state, text).timed()
    except StackError as error:
        raise RefusedError("\n".join(f"{stack}: {problem}" for problem in error.problems)) from None
