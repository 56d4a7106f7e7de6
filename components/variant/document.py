"""Parses a stack file's YAML into plain values, with the line of each key, and collects its syntax problems.

PyYAML reads YAML 1.1 and the Pulumi CLI reads 1.2, which disagree about some unquoted words. Such words are refused, as
are anchors, tags and doubled keys. Below `settings`, words like ON and 0.50 stay texts.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

import yaml

from halab.components.variant import layout
from halab.components.variant.problems import Odd, Path, Problem, shown
from halab.components.variant.service import PYTHON_SETTINGS

#: Bytes; the stack files that come with halab have less than one thousand.
LIMIT = 32_768
SETTINGS: Path = ("config", "halab:stack", "settings")
_DEPTH = 10
_WHOLE = re.compile(r"[-+]?(0|[1-9][0-9]{0,17})")
_FLOAT = re.compile(r"[-+]?[0-9]{1,18}\.[0-9]{0,18}")
#: Numbers to one of YAML's versions or to people.
_NUMBER = re.compile(
    r"[-+]?(0[0-9_]+|0[xob][0-9a-f_]+|[0-9][0-9_]*(\.[0-9_]*)?(e[-+]?[0-9]+)?)|\.[0-9_]+", re.IGNORECASE
)
_TRUTH = {"true": True, "True": True, "TRUE": True, "false": False, "False": False, "FALSE": False}
_NULL = ("", "~", "null", "Null", "NULL")
_TEXT = "tag:yaml.org,2002:str"
_RESOLVER: Any = yaml.resolver.Resolver()


@dataclass
class Document:
    """A parsed file. `root` has only plain values and `Odd` ones. `problems` is in the order of their lines."""

    root: object = None
    lines: dict[Path, int] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)


@dataclass
class _Open:
    """A mapping or list that is being parsed. `key` is the key whose value comes next, or None if a key comes next.

    `lines` has the line on which each key first appeared.
    """

    into: dict[str, object] | list[object]
    path: Path
    key: str | None = None
    lines: dict[str, int] = field(default_factory=dict)

    @property
    def here(self) -> Path:
        return self.path if self.key is None else (*self.path, self.key)


def read(data: bytes, place: Path = ()) -> Document:
    """Parse YAML text.

    It never raises, whatever the text is. `place` is the path of the key whose value the text is.
    """
    found = Document()
    try:
        text = layout.spaced(data.decode("utf-8-sig"))
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        byte = f"byte 0x{data[error.start]:02x}"
        return Document(problems=[Problem((), byte, "is not UTF-8: save the file as UTF-8", line)])
    try:
        _Builder(found, place).build(text)
    except yaml.MarkedYAMLError as error:
        found.problems.append(layout.explained(text, error))
        # There the last value has swallowed the next key.
        if re.search("mapping values are not allowed|expected ','", error.problem or ""):
            found.root = None
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, error.position) + 1
        character = f"character 0x{ord(text[error.position]):04x}"
        found.problems.append(Problem((), character, "not YAML: this character is not allowed", line))
    return found


def tree(data: bytes) -> dict[str, Any]:
    """Parse a file that halab has accepted before into plain values. Raises ValueError unless it is a YAML mapping."""
    try:
        loader = yaml.SafeLoader(layout.spaced(data.decode("utf-8-sig")))
        root = loader.get_single_node()
        _keep_as_typed(root, ())
        found = None if root is None else loader.construct_document(root)
    except yaml.YAMLError as error:
        raise ValueError(error) from None
    if not isinstance(found, dict):
        raise ValueError("not a mapping")
    return found


def _keep_as_typed(node: yaml.Node | None, path: Path) -> None:
    """Tag the words below `settings` that `read` keeps as texts, so that PyYAML keeps them too."""
    if path[: len(SETTINGS)] != SETTINGS[: len(path)] or len(path) > _DEPTH:
        return
    if isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            if isinstance(key, yaml.ScalarNode):
                key.tag = _TEXT if path[: len(SETTINGS)] == SETTINGS else key.tag
                _keep_as_typed(value, (*path, key.value))
    elif isinstance(node, yaml.SequenceNode):
        for item in node.value:
            _keep_as_typed(item, (*path, ""))
    elif isinstance(node, yaml.ScalarNode) and _is_settings_text(node.value, path):
        node.tag = _TEXT


def _is_settings_text(word: str, path: Path) -> bool:
    """Whether a setting's plain word is passed on as it is typed, although YAML 1.1 reads it as another value."""
    if path[: len(SETTINGS)] != SETTINGS:
        return False
    if _FLOAT.fullmatch(word):
        # In Python, a text is no number.
        is_python = len(path) > len(SETTINGS) and path[len(SETTINGS)] in PYTHON_SETTINGS
        return str(float(word)) != word and not is_python
    return word.lower() in ("on", "off", "yes", "no")


def needs_quotes(text: str) -> bool:
    """Whether a stack file would read the text, without quotes, as something else."""
    return not isinstance(_plain(text), str)


class _Builder:
    """Builds the values from the parser's events. It does not recurse, so that no nesting is too deep for it."""

    def __init__(self, found: Document, place: Path) -> None:
        self._found = found
        self._place = place
        self._open: list[_Open] = []

    def build(self, text: str) -> None:
        documents = 0
        for event in yaml.parse(text, Loader=yaml.SafeLoader):
            line = event.start_mark.line + 1 if event.start_mark else 0
            if isinstance(event, yaml.DocumentStartEvent):
                documents += 1
                if documents > 1:
                    self._problem((), "---", "a second YAML document: a stack file has only one", line)
                    return
            elif isinstance(event, yaml.NodeEvent):
                self._refuse_extras(event, line)
                if not self._node(event, line):
                    return
            elif isinstance(event, yaml.MappingEndEvent | yaml.SequenceEndEvent):
                self._open.pop()

    def _node(self, event: yaml.NodeEvent, line: int) -> bool:
        """Add a scalar, or open a mapping or list. Returns False if parsing should stop."""
        parent = self._open[-1] if self._open else None
        if parent is not None and isinstance(parent.into, dict) and parent.key is None:
            return self._key(parent, event, line)
        if isinstance(event, yaml.ScalarEvent):
            here = (*self._place, *(parent.here if parent else ()))
            is_text = event.style is not None or _is_settings_text(event.value, here)
            self._put(event.value if is_text else _plain(event.value))
        elif isinstance(event, yaml.AliasEvent):
            self._put(Odd(f"*{event.anchor}", "write the value itself: a stack file has no anchors"))
        else:
            path = parent.here if parent else ()
            if len(self._open) >= _DEPTH:
                self._problem(
                    path, "", f"nested more than {_DEPTH} deep, which is deeper than any key of a stack file", line
                )
                return False
            made: dict[str, object] | list[object] = {} if isinstance(event, yaml.MappingStartEvent) else []
            self._put(made)
            self._open.append(_Open(made, path))
        return True

    def _key(self, parent: _Open, event: yaml.NodeEvent, line: int) -> bool:
        if not isinstance(event, yaml.ScalarEvent):
            self._problem(parent.path, "", "a key must be a word, not a mapping, a list or an alias", line)
            return False
        parent.key = event.value
        here = parent.here
        if event.value == "<<" and event.style is None:
            self._problem(here, "", "write the keys themselves: a stack file has no merge keys", line)
        elif event.value in parent.lines:
            self._problem(here, "", f"appears twice, first in line {parent.lines[event.value]}: remove one", line)
        parent.lines.setdefault(event.value, line)
        self._found.lines.setdefault(here, line)
        return True

    def _put(self, value: object) -> None:
        if not self._open:
            self._found.root = value
            return
        parent = self._open[-1]
        if isinstance(parent.into, list):
            parent.into.append(value)
            return
        key, parent.key = parent.key or "", None
        if key not in parent.into and key != "<<":
            parent.into[key] = value

    def _refuse_extras(self, event: yaml.NodeEvent, line: int) -> None:
        here = self._open[-1].here if self._open else ()
        if event.anchor is not None and not isinstance(event, yaml.AliasEvent):
            self._problem(here, shown(f"&{event.anchor}"), "leave the anchor out: nothing may refer to it", line)
        if tag := getattr(event, "tag", None):
            self._problem(here, shown(tag), "leave the tag out: every key has a fixed type", line)

    def _problem(self, path: Path, value: str, rule: str, line: int) -> None:
        self._found.problems.append(Problem(path, value, rule, line))


def _plain(text: str) -> object:
    """The value of a word without quotes."""
    if text in _NULL:
        return None
    if text in _TRUTH:
        return _TRUTH[text]
    if _WHOLE.fullmatch(text):
        return int(text)
    if _FLOAT.fullmatch(text) and (float(text).is_integer() or str(float(text)) == text):
        return float(text)
    tag = str(_RESOLVER.resolve(yaml.ScalarNode, text, (True, False))).rpartition(":")[2]
    if tag == "bool":
        return Odd(text, "write true or false: some YAML parsers read this as a string")
    if tag in ("int", "float") or _NUMBER.fullmatch(text):
        return Odd(
            text, "write a number in decimal digits only, without a leading 0: YAML parsers disagree about this form"
        )
    if tag != "str":
        return Odd(text, "write it in quotes: some YAML parsers do not read this as a string")
    return text


def nested(values: Iterable[tuple[Sequence[str], Any]]) -> dict[str, Any]:
    """The mappings in which each value stands at its path."""
    root: dict[str, Any] = {}
    for path, value in values:
        branch = root
        for name in path[:-1]:
            branch = branch.setdefault(name, {})
        branch[path[-1]] = value
    return root
