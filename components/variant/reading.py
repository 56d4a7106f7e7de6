"""Turns the parsed values of a stack file into a `Stack`, or reports all their mistakes at once."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path as Folder
from typing import Any

from halab.components.variant import extension, model
from halab.components.variant.checks import CHECKS
from halab.components.variant.extension import Extension
from halab.components.variant.extension.manifest import ExtensionError
from halab.components.variant.keys import SECTIONS, STACK_NAME, STACK_NAME_RULE, TOP, Key, knowing, role_keys
from halab.components.variant.places import holds_keys, places, told
from halab.components.variant.problems import Path, Problem, StackError, is_secret, meets, nearest, shown
from halab.components.variant.values import Wrong
from halab.debug import ignoring

CONFIG_KEY = "halab:stack"
#: Lines of one answer: after these, mending comes first.
_MOST = 40
_HERE: Path = ("config", CONFIG_KEY)
(_EXTENSIONS,) = (key for key in TOP if key.name == "extensions")


class _Reading:
    """Reads keys by their rules, and collects the problems. A wrong value is replaced by its default, so reading goes
    on.
    """

    def __init__(self, lines: Mapping[Path, int], wrong: Iterable[Path] = ()) -> None:
        self._lines = lines
        self.problems: list[Problem] = []
        self.wrong: set[Path] = set(wrong)

    def problem(self, path: Path, value: object, rule: str) -> None:
        self.problems.append(Problem(path, shown(value), rule, self._line(path)))

    def _line(self, path: Path) -> int:
        """The key's line in the file, or that of its nearest parent."""
        above = (*_HERE, *path)
        return next((self._lines[above[:n]] for n in range(len(above), 0, -1) if above[:n] in self._lines), 0)

    def mapping(self, path: Path, raw: object, known: Iterable[str]) -> dict[str, object]:
        """Return the entries of `raw` whose keys are `known`. Any other key is a problem, as is a value that is no
        mapping.
        """
        if raw is None:
            return {}
        if not isinstance(raw, Mapping):
            rule = f"a mapping of {', '.join(known)} is needed"
            self._note(path or _HERE, raw, rule + self._astray(path, raw))
            self.wrong.add(path)
            return {}
        allowed = tuple(known)
        for key in raw:
            if key not in allowed:
                self._unknown((*path, str(key)), raw[key], allowed)
        return {str(key): value for key, value in raw.items() if key in allowed}

    def values(self, path: Path, raw: Mapping[str, object], keys: Iterable[Key]) -> dict[str, Any]:
        """Read each of the `keys` by its rule. One that is missing or wrong gets its default."""
        found: dict[str, Any] = {}
        for key in keys:
            here = (*path, key.name)
            found[key.name] = key.default
            if key.name not in raw:
                if key.required and not any(meets(here, wrong) for wrong in self.wrong):
                    self._note(here, None, f"{key.rule} is needed")
                continue
            try:
                found[key.name] = key.rule.read(raw[key.name])
            except Wrong as wrong:
                for below, (value, rule) in zip(wrong.below, wrong.faults, strict=True):
                    hint = self._astray(here, value) if isinstance(value, Mapping) and not below else ""
                    self._note((*here, *below), value, rule + hint)
        return found

    def _astray(self, path: Path, value: object) -> str:
        """A hint for a mapping where a value belongs, or the reverse: the place where that key would be right."""
        there = places(path[-1], value, path) if path else ()
        fits = tuple(one for one in there if holds_keys(one) == isinstance(value, Mapping))
        self.wrong |= {*fits}
        return f"; there is {told(fits)}" if fits else ""

    def _note(self, path: Path, value: object, rule: str) -> None:
        self.wrong.add(path)
        self.problem(path, value, rule)

    def _unknown(self, path: Path, value: object, known: tuple[str, ...]) -> None:
        name, above = path[-1], path[:-1]
        there, meant = places(name, value, path), nearest(name, known)
        self.wrong |= {path, *there, *([(*above, meant)] if meant else [])}
        hint = f"there is {told(there)}; " if there else f"did you mean {meant}? " if meant else ""
        if (is_secret(name) and not hint) or (isinstance(value, Mapping) and "secure" in value):
            rule = "unknown key; no password or key goes into a stack file: halab makes a stack's secrets itself"
            self.problems.append(Problem(path, "***", rule, self._line(path)))
        else:
            self.problem(path, value, f"unknown key; {hint}known here: {', '.join(known)}")


class _Recalling(_Reading):
    """Reads an existing cloud's values even if today's rules forbid them. A value without a meaning becomes its
    default.
    """

    def values(self, path: Path, raw: Mapping[str, object], keys: Iterable[Key]) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for key in keys:
            found[key.name] = key.default
            if key.name in raw:
                with ignoring(ValueError):
                    found[key.name] = key.rule.recall(raw[key.name])
        return found


def _extensions(raw: object, project: Folder, reading: _Reading) -> tuple[Extension, ...]:
    """The extensions in the order of the file, which gives their services their addresses."""
    if not isinstance(raw, Mapping) or _EXTENSIONS.name not in raw:
        return ()
    sources = raw[_EXTENSIONS.name]
    try:
        _EXTENSIONS.rule.read(sources)
        return extension.find(sources, project)
    except Wrong as wrong:
        for value, rule in wrong.faults:
            reading.problem((_EXTENSIONS.name,), value, rule)
        return ()


def named_extensions(raw: object, project: Folder, source: str) -> tuple[Extension, ...]:
    """The extensions of the mapping under `halab:stack`, whatever its other keys are. Raises StackError."""
    reading = _Reading({})
    found = _extensions(raw, project, reading)
    if reading.problems:
        raise ExtensionError(source, reading.problems)
    return found


def _stack(name: str, raw: object, reading: _Reading, extensions: tuple[Extension, ...]) -> model.Stack:
    brought = [one.service for one in extensions if one.service]
    if not STACK_NAME.fullmatch(name):
        reading.problems.append(Problem(("stack",), shown(name), STACK_NAME_RULE))
    top_keys = (*(key.name for key in TOP), "roles", *SECTIONS)
    top = reading.mapping((), raw, top_keys)
    roles = reading.mapping(("roles",), top.get("roles"), tuple(model.Role))
    specs = []
    for role in model.Role:
        if role in roles:
            path, keys = ("roles", str(role)), role_keys(role)
            given = reading.mapping(path, roles[role], tuple(key.name for key in keys))
            specs.append(model.RoleSpec(role=role, **reading.values(path, given, knowing(brought, keys))))
    sections = {}
    for section, keys in SECTIONS.items():
        given = reading.mapping((section,), top.get(section), tuple(key.name for key in keys))
        sections[section] = reading.values((section,), given, knowing(brought, keys))
    own = reading.values((), top, knowing(brought, TOP))
    own["extensions"] = extensions
    own["variant"] = own["variant"] or model.Variant.COLLAPSED
    own["fork_of"] = own.pop("cloud")
    return model.Stack(
        name=name,
        roles=tuple(specs),
        networks=model.Networks(**sections["networks"]),
        cluster=model.ClusterOptions(**sections["cluster"]),
        evacuation=model.Evacuation(**sections["evacuation"]),
        vips=model.Vips(**sections["vips"]),
        timers=model.Timers(**sections["timers"]),
        hypervisor=model.Hypervisor(**sections["hypervisor"]),
        **own,
    )


def _cross_check(stack: model.Stack, reading: _Reading) -> None:
    if () in reading.wrong:
        return
    for check in CHECKS:
        for finding in check(stack):
            rests = [tuple(key.split(".")) for key in (finding.key, *finding.needs)]
            if not any(meets(one, wrong) for one in rests for wrong in reading.wrong):
                reading.problem(tuple(finding.key.split(".")), finding.value, finding.rule)


def read(
    name: str,
    raw: object,
    source: str,
    lines: Mapping[Path, int] | None = None,
    before: Sequence[Problem] = (),
    astray: Iterable[Path] = (),
    project: Folder | None = None,
    imported: tuple[Extension, ...] = (),
) -> model.Stack:
    """Build the stack. Raises StackError with all problems, in the order of their lines.

    `before` has the problems of the YAML itself. `astray` has the keys that stand outside `halab:stack`. The
    folders of extensions are looked for in `project`, which is by default the current folder. `imported` are the
    services of an imported snapshot, which count until the file names extensions of its own.
    """
    earlier = [replace(one, path=one.path if one.path == _HERE else _below(one.path)) for one in before]
    reading = _Reading(lines or {}, (*(_below(problem.path) for problem in before), *astray))
    extensions = _extensions(raw, project or Folder(), reading)
    if reading.problems:  # Without its extension, every mention of a service would be a further problem.
        raise ExtensionError(source, [*earlier, *reading.problems])
    stack = _stack(name, raw, reading, extensions or imported)
    _cross_check(stack, reading)
    if problems := [*earlier, *reading.problems]:
        raise refusal(source, problems)
    return stack


def recall(name: str, raw: object, extensions: tuple[Extension, ...] = ()) -> model.Stack:
    """Build the stack of an existing cloud from the mapping that it was made from, without today's rules."""
    return _stack(name, raw, _Recalling({}), extensions)


def _below(path: Path) -> Path:
    """The path without its leading `config` and `halab:stack`."""
    return path[len(_HERE) :] if path[: len(_HERE)] == _HERE else path


def refusal(source: str, problems: Iterable[Problem]) -> StackError:
    told = sorted(problems, key=lambda problem: problem.line)
    more = [f"and {len(told) - _MOST} more"] if len(told) > _MOST else []
    return StackError(source, [*told[:_MOST], *more])


def parse(name: str, raw: object, source: str = "stack", project: Folder | None = None) -> model.Stack:
    """The stack `name` from the mapping under `halab:stack`. Raises StackError with every problem found."""
    return read(name, raw, source, project=project)
