"""Finds and loads stack files, and explains why one is missing or unreadable."""

from __future__ import annotations

import json
import os
import re
import stat
from collections.abc import Iterator, Mapping
from dataclasses import astuple, replace
from pathlib import Path
from typing import Any

from halab import debug
from halab.components.variant import document
from halab.components.variant.extension import note as extensions_note
from halab.components.variant.extension.manifest import ExtensionError
from halab.components.variant.keys import STACK_NAME, STACK_NAME_RULE
from halab.components.variant.model import Stack
from halab.components.variant.places import meant, places, told
from halab.components.variant.problems import Path as Keys
from halab.components.variant.problems import Problem, StackError, did_you_mean, meets, nearest, shown
from halab.components.variant.reading import CONFIG_KEY, read, recall, refusal
from halab.components.variant.releases import RELEASES, Build
from halab.components.variant.timers import PROFILES, Profile

#: The top level of Pulumi's own stack files, and what its environment may have below it.
PULUMI_KEYS = ("config", "secretsprovider", "encryptedkey", "encryptionsalt", "environment")
_ENVIRONMENT = ("imports", "values")
#: The keys of `config` that halab reads. Pulumi gives a key without a namespace the project's, which is halab.
_OWN_KEYS = (CONFIG_KEY, "halab:overcommit", "halab:at-once", "halab:verify")
_NAMESPACE, _, _STACK = CONFIG_KEY.partition(":")
#: How alike a namespace must be to halab's to be that one misspelt, and none of another project's.
_ALIKE = 0.8
_NOTE = re.compile(rf"^# The timer profile in effect: ({'|'.join(PROFILES)})\n", re.MULTILINE)
_PLACED, _SLOTS = "# The nodes' hosts, format 1: ", "# The hosts' slots, format 1: "
_VCPUS = "# The roles' default vCPUs, format 1: "
_LOCK = re.compile(r"([0-9a-f]{8})?")
_BUILDS = "# The releases and their locks, format 1: "
#: A stack file's name, given for the stack's.
_FILE = re.compile(rf"(?:.*/)?(?:Pulumi\.)?({STACK_NAME.pattern})\.ya?ml")
#: In the project of an installed halab, `stacks` links to the user's folder and `shipped` to the package's.
_STACKS, _EXAMPLES = ("stacks", "shipped"), ("stacks/examples", "shipped/examples")


def stack_file(project: Path, name: str, *, examples: bool = True) -> Path:
    """The user's own file, which need not exist, or else the architecture or example that comes with halab.

    A new stack may take an example's name, so its file is looked up without `examples`.
    """
    folders = _STACKS + _EXAMPLES if examples else _STACKS
    files = [project / folder / f"Pulumi.{name}.yaml" for folder in folders]
    return next((file for file in files if os.path.lexists(file)), files[0])


def example_files(project: Path) -> dict[str, Path]:
    """The examples' stack files, by their names."""
    return _files(project, _EXAMPLES)


def _files(project: Path, folders: tuple[str, ...]) -> dict[str, Path]:
    files = (file for folder in reversed(folders) for file in (project / folder).glob("Pulumi.*.yaml"))
    named = {file.stem.removeprefix("Pulumi."): file for file in files}
    return {name: named[name] for name in sorted(named) if STACK_NAME.fullmatch(name)}


def load(project: Path, name: str) -> Stack:
    """Read and check `stacks/Pulumi.NAME.yaml`. Every failure is raised as a StackError."""
    if not STACK_NAME.fullmatch(name):
        of_file = _FILE.fullmatch(name)
        hint = f"; did you mean --stack {of_file[1]}?" if of_file else ""
        raise StackError("--stack", [Problem((), shown(name), STACK_NAME_RULE + hint)])
    path = stack_file(project, name)
    source = str(path.relative_to(project))
    return described(name, _bytes(path, source, name), source, project)


def described(name: str, data: bytes, source: str, project: Path | None = None) -> Stack:
    """Read a stack from the bytes of its file. Raises StackError with every mistake in it."""
    found = document.read(data)
    root = found.root if isinstance(found.root, Mapping) else {}
    config = root.get("config")
    if not isinstance(config, Mapping) or CONFIG_KEY not in config:
        raise refusal(source, found.problems or [_absent(found, config)])
    strays = {key: _places(key, value) for key, value in root.items() if key not in PULUMI_KEYS}
    before = [*found.problems, *(_stray(key, there, found.lines.get((key,), 0)) for key, there in strays.items())]
    astray = [path for there in strays.values() for path in there]
    recorded = extensions_note.noted(data.decode(errors="replace"))
    imported = tuple(extension for extension in recorded if not extension.source)
    try:
        return read(name, config[CONFIG_KEY], source, found.lines, before, astray, project, imported)
    except ExtensionError:
        raise
    except StackError as error:
        # A section with the wrong indentation is often the cause of the other problems.
        if lookalikes := list(_lookalikes(found)):
            raise StackError(source, [*error.found, *lookalikes]) from None
        raise


def warnings(data: bytes, source: str) -> list[str]:
    """One line for each key that halab ignores although it resembles one of halab's own."""
    return [f"{source}:{problem.line}: {problem}" for problem in _lookalikes(document.read(data))]


def load_deployed(name: str, file: Path) -> Stack | None:
    """Read the stack file that an existing cloud was built from, without today's rules.

    None if it describes no cloud.
    """
    if not STACK_NAME.fullmatch(name):
        return None
    try:
        data = file.read_bytes()
        text = data.decode(errors="replace")
        stack = recall(name, document.tree(data)["config"][CONFIG_KEY], extensions_note.noted(text))
    except OSError, ValueError, KeyError, TypeError:
        debug.handled()
        return None
    stack = replace(stack, placed=_noted(text, _PLACED), slots=_noted(text, _SLOTS), default_vcpus=_noted(text, _VCPUS))
    stack = stack.with_history(_noted_builds(text))
    return stack.with_auto(_noted_profile(text)) if stack.roles else None


def _noted_builds(text: str) -> tuple[Build, ...]:
    """A cloud without that comment runs Debian's packages, even if its key `release` has been edited since."""
    with debug.ignoring(ValueError, TypeError):
        if comment := re.search(rf"(?m)^{_BUILDS}(.*)\n", text):
            builds = tuple(Build(*entry) for entry in json.loads(comment[1]))
            if builds and all(build.release in RELEASES and _LOCK.fullmatch(build.lock) for build in builds):
                return builds
    return (Build(),)


def noting_placement(text: str, placement: Mapping[str, str], slots: Mapping[str, int]) -> str:
    """A stack file's text with lines that record each node's lab host, and each host's slot."""
    plain = re.sub(rf"(?m)^({_PLACED}|{_SLOTS}).*\n", "", text).removesuffix("\n") + "\n"
    return f"{plain}{_PLACED}{json.dumps(placement)}\n{_SLOTS}{json.dumps(slots)}\n" if placement else plain


def _noted(text: str, heading: str) -> tuple[tuple[str, Any], ...]:
    with debug.ignoring(ValueError, AttributeError):
        if found := re.search(rf"(?m)^{heading}(.*)\n", text):
            return tuple(json.loads(found[1]).items())
    return ()


def noting_defaults(text: str, stack: Stack) -> str:
    """Append comments to a stack file's text that record the cloud's extensions, and what the host has chosen."""
    text = extensions_note.noting(text, stack.extensions)
    plain = re.sub(rf"(?m)^({_VCPUS}|{_BUILDS}).*\n", "", _NOTE.sub("", text)).removesuffix("\n")
    if stack.history != (Build(),):
        plain += f"\n{_BUILDS}{json.dumps([astuple(build) for build in stack.history])}"
    if stack.default_vcpus:
        plain += f"\n{_VCPUS}{json.dumps(dict(stack.default_vcpus))}"
    return f"{plain}\n# The timer profile in effect: {stack.timers.timing.profile}\n"


def _noted_profile(text: str) -> Profile:
    """The timer profile that a deployed stack file records. It is `patient` for releases that recorded none."""
    found = _NOTE.search(text)
    return Profile(found[1]) if found else Profile.PATIENT


def _bytes(path: Path, source: str, name: str) -> bytes:
    """The file's content. Raises StackError for what is no readable file of a sensible size."""
    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):
            raise StackError(source, ["is a folder or a device: a stack file is needed there"])
        if status.st_size > document.LIMIT:
            rule = f"a stack file has at most {document.LIMIT}"
            raise StackError(source, [f"{status.st_size} bytes: {rule}; stacks/Pulumi.collapsed.yaml has about 1000"])
        return path.read_bytes()
    except FileNotFoundError:
        where = f" in {shown(str(_home(path)), 200)}" if _home(path) != path.parents[1] else ""
        raise StackError("--stack", [f"{name!r}: no file {source}{where}; {_instead(path, name)}"]) from None
    except OSError as error:
        raise StackError(source, [f"cannot be read: {error.strerror}"]) from None


def _home(path: Path) -> Path:
    """The folder that has stacks/, as the user knows it."""
    generated = path.parent.is_symlink() and (path.parents[1] / "shipped").is_symlink()
    return (path.parent.readlink() if generated else path.parent).parent


def _instead(path: Path, name: str) -> str:
    """For a missing stack file: a misnamed file that must be meant, or the stacks and examples that exist."""
    home, project = _home(path), path.parents[1]
    for other in (f"stacks/Pulumi.{name}.yml", f"stacks/{name}.yaml", f"Pulumi.{name}.yaml"):
        if (home / other).exists():
            return f"found {other}: rename it to {path.relative_to(project)}"
    known, examples = _files(project, _STACKS), example_files(project)
    there = f"there are: {', '.join(known)}" if known else f"there is no stack file in {shown(str(path.parent), 200)}"
    return did_you_mean(name, known | examples) + there + (f"; examples: {', '.join(examples)}" if examples else "")


def _lookalikes(found: document.Document) -> Iterator[Problem]:
    root = found.root if isinstance(found.root, Mapping) else {}
    for section in PULUMI_KEYS:
        keys = root.get(section)
        for key, value in keys.items() if isinstance(keys, Mapping) else ():
            if hint := (_config_hint if section == "config" else _environment_hint)(key, value):
                path = (section, key)
                yield Problem(path, "", f"halab ignores this key; {hint}", found.lines.get(path, 0))


def _config_hint(key: str, value: object) -> str:
    """What a key of `config` was probably meant to be; empty for halab's own keys and for unrelated ones."""
    namespace, colon, name = key.rpartition(":")
    if key in _OWN_KEYS or (f"{_NAMESPACE}:{key}" in _OWN_KEYS and key != _STACK):
        return ""
    if colon and not nearest(namespace, (_NAMESPACE,), _ALIKE):
        return ""
    if key in PULUMI_KEYS and key not in ("config", "environment"):
        return "it belongs at the top level, next to config"
    # The stack is a mapping, so a text such as `slack: "#lab"` has to be closer to count as a misspelling.
    alike = _ALIKE if isinstance(value, Mapping) else 0.85
    own = {known.partition(":")[2]: known for known in _OWN_KEYS}
    if near := own.get(nearest(name, own, alike)) or ("" if colon else nearest(key, _OWN_KEYS, 0.9)):
        return f"did you mean {near}?"
    return _belongs(_places(key, value))


def _environment_hint(key: str, value: object) -> str:
    return "" if key in _ENVIRONMENT else _belongs(_places(key, value))


def _places(key: str, value: object) -> tuple[Keys, ...]:
    """Where below `halab:stack` a key belongs that stands outside of it."""
    *above, word = key.rpartition(":")[2].removeprefix(f"{_STACK}.").split(".")
    there = places(word, value) or places(meant(word), value)
    # `pulumi config set` without --path writes a whole path as one key.
    dotted = (*above, word)
    return tuple(path for path in there if not above or (len(path) == len(dotted) and meets(path[:-1], dotted)))


def _belongs(there: tuple[Keys, ...]) -> str:
    return f"it belongs below {CONFIG_KEY}, as {told(there)}" if there else ""


def _stray(key: str, there: tuple[Keys, ...], line: int) -> Problem:
    """The problem of an unknown key at the top level of the file."""
    hint = did_you_mean(key, PULUMI_KEYS) or (f"{_belongs(there)}; " if there else "")
    return Problem((key,), "", f"unknown key; {hint}known here: {', '.join(PULUMI_KEYS)}", line)


def _absent(found: document.Document, config: object) -> Problem:
    """The problem to report for a file that has no `halab:stack`."""
    rule = f"the key '{CONFIG_KEY}' with the stack's description is needed, as in stacks/Pulumi.collapsed.yaml"
    if not isinstance(found.root, Mapping):
        return Problem((), shown(found.root), f"a mapping with the key config is needed; in it, {rule}")
    if CONFIG_KEY in found.root:
        rule = "it belongs below config: indent it and its contents by two spaces"
        return Problem((CONFIG_KEY,), "", rule, found.lines[(CONFIG_KEY,)])
    if "config" not in found.root:
        near = nearest("config", found.root)
        hint = f"; is {shown(near)} a typo for config?" if near else ""
        return Problem(("config",), "nothing", f"{rule}{hint}", found.lines.get((near,), 0))
    if not isinstance(config, Mapping):
        return Problem(("config",), shown(config), rule, found.lines.get(("config",), 0))
    near = nearest(CONFIG_KEY, config, 0.6)  # also of halab and stack alone
    line = found.lines.get(("config", near), found.lines[("config",)])
    return Problem(("config",), shown(near) if near else "", rule, line)
