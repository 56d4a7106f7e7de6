"""Stack files on disk: where they are, and what to say where there is none that can be read."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterator, Mapping
from pathlib import Path

from components.variant import document
from components.variant.keys import STACK_NAME, STACK_NAME_RULE
from components.variant.model import Stack
from components.variant.places import meant, places, told
from components.variant.problems import Path as Keys
from components.variant.problems import Problem, StackError, did_you_mean, nearest, shown
from components.variant.reading import CONFIG_KEY, read, recall, refusal

#: The top level of Pulumi's own stack files, and what its environment may have below it.
_PULUMI = ("config", "secretsprovider", "encryptedkey", "encryptionsalt", "environment")
_ENVIRONMENT = ("imports", "values")
_OURS = CONFIG_KEY.partition(":")[0]
#: How alike a namespace must be to halab's to be that one misspelt, and none of another project's.
_ALIKE = 0.8
#: A stack file's name, given for the stack's.
_FILE = re.compile(rf"(?:.*/)?(?:Pulumi\.)?({STACK_NAME.pattern})\.ya?ml")


def stack_file(project: Path, name: str) -> Path:
    """The user's own; else, in the project of an installed halab, the one that comes with it. It need not exist."""
    own, shipped = (project / folder / f"Pulumi.{name}.yaml" for folder in ("stacks", "shipped"))
    return shipped if os.path.exists(shipped) and not os.path.lexists(own) else own


def load(project: Path, name: str) -> Stack:
    """Read and check `stacks/Pulumi.<name>.yaml`. Raises StackError, whatever the file is or is not."""
    if not STACK_NAME.fullmatch(name):
        of_file = _FILE.fullmatch(name)
        hint = f"; did you mean --stack {of_file[1]}?" if of_file else ""
        raise StackError("--stack", [Problem((), shown(name), STACK_NAME_RULE + hint)])
    path = stack_file(project, name)
    source = str(path.relative_to(project))
    return described(name, _bytes(path, source, name), source)


def described(name: str, data: bytes, source: str) -> Stack:
    """The stack of a file's content. Raises StackError with every mistake in it."""
    found = document.read(data)
    root = found.root if isinstance(found.root, Mapping) else {}
    config = root.get("config")
    if not isinstance(config, Mapping) or CONFIG_KEY not in config:
        raise refusal(source, found.problems or [_absent(found, config)])
    strays = [(path, known, _places(path[-1], value)) for path, value, known in _strays(root, config)]
    before = [*found.problems, *(_stray(*one, found.lines.get(one[0], 0)) for one in strays)]
    astray = [there for _, _, places in strays for there in places]
    return read(name, config[CONFIG_KEY], source, found.lines, before, astray)


def standing(name: str, file: Path) -> Stack | None:
    """The stack of a cloud that is there, from the file that it was made from: what today's rules say of that does not
    count. None for what describes no cloud."""
    if not STACK_NAME.fullmatch(name):
        return None
    try:
        tree = document.tree(file.read_bytes())
        stack = recall(name, tree["config"][CONFIG_KEY])
    except (OSError, ValueError, KeyError, TypeError):
        return None
    return stack if stack.roles else None


def _bytes(path: Path, source: str, name: str) -> bytes:
    """The file's content. Raises StackError for what is no readable file of a sensible size."""
    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):
            raise StackError(source, ["is no file but a folder or a device: a stack file is needed there"])
        if status.st_size > document.LIMIT:
            rule = f"a stack file has at most {document.LIMIT}"
            raise StackError(source, [f"{status.st_size} bytes: {rule}; stacks/Pulumi.collapsed.yaml has a thousand"])
        return path.read_bytes()
    except FileNotFoundError:
        raise StackError("--stack", [f"{name!r}: no file {source}; {_instead(path, name)}"]) from None
    except OSError as error:
        raise StackError(source, [f"cannot be read: {error.strerror}"]) from None


def _instead(path: Path, name: str) -> str:
    """What there is where a stack file is not: one of another name that must be meant, or those there are."""
    folder, project = path.parent, path.parent.parent
    for other in (folder / f"Pulumi.{name}.yml", folder / f"{name}.yaml", project / f"Pulumi.{name}.yaml"):
        if other.exists():
            return f"there is {other.relative_to(project)}: it must be called {path.relative_to(project)}"
    names = (one.name.removeprefix("Pulumi.").removesuffix(".yaml") for one in folder.glob("Pulumi.*.yaml"))
    known = sorted(filter(STACK_NAME.fullmatch, names))
    if not known:
        return f"there is none in {shown(str(folder), 200)}"
    return f"{did_you_mean(name, known)}there are: {', '.join(known)}"


def _strays(root: Mapping[str, object], config: Mapping[str, object]) -> Iterator[tuple[Keys, object, tuple[str, ...]]]:
    """The keys that neither halab nor Pulumi reads where they are, each with its value and those known there."""
    for key, value in root.items():
        if key not in _PULUMI:
            yield (key,), value, _PULUMI
        elif key != "config" and isinstance(value, Mapping):
            yield from (((key, one), value[one], _ENVIRONMENT) for one in value if one not in _ENVIRONMENT)
    yield from ((("config", key), config[key], (CONFIG_KEY,)) for key in config if _ours(key))


def _ours(key: str) -> bool:
    """Whether a key of `config` is meant for halab, which reads one alone: without a namespace it has the project's."""
    namespace, colon, _ = key.partition(":")
    return key != CONFIG_KEY and (not colon or bool(nearest(namespace, (_OURS,), _ALIKE)))


def _places(key: str, value: object) -> tuple[Keys, ...]:
    """Where below `halab:stack` a key belongs that stands outside of it."""
    word = key.rpartition(":")[2]
    return places(word, value) or places(meant(word), value)


def _stray(path: Keys, known: tuple[str, ...], there: tuple[Keys, ...], line: int) -> Problem:
    hint = did_you_mean(path[-1], known)
    if path[-1] in _PULUMI:
        hint = "it belongs to the left margin, beside config; "
    elif there and not hint:
        hint = f"it belongs below {CONFIG_KEY}, as {told(there)}; "
    return Problem(path, "", f"unknown key; {hint}known here: {', '.join(known)}", line)


def _absent(found: document.Document, config: object) -> Problem:
    """What to say where no stack is described."""
    rule = f"the key '{CONFIG_KEY}' with the stack's description is needed, as in stacks/Pulumi.collapsed.yaml"
    if not isinstance(found.root, Mapping):
        return Problem((), shown(found.root), f"a mapping with the key config is needed; in it, {rule}")
    if CONFIG_KEY in found.root:
        rule = "it belongs below config: indent it, and all that it has, by two spaces"
        return Problem((CONFIG_KEY,), "", rule, found.lines[(CONFIG_KEY,)])
    if "config" not in found.root:
        near = nearest("config", found.root)
        hint = f"; did you mean config by {shown(near)}?" if near else ""
        return Problem(("config",), "nothing", f"{rule}{hint}", found.lines.get((near,), 0))
    if not isinstance(config, Mapping):
        return Problem(("config",), shown(config), rule, found.lines.get(("config",), 0))
    near = nearest(CONFIG_KEY, config, 0.6)  # also of halab and stack alone
    line = found.lines.get(("config", near), found.lines[("config",)])
    return Problem(("config",), shown(near) if near else "", rule, line)
