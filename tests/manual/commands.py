"""The reference of the commands, from the same objects as `--help`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import typer

from halab.cli.app import GROUPS, command_tree
from tests.manual import markdown

PAGE = markdown.DOCS / "reference" / "commands.md"
_INTRODUCTION = "`./halab COMMAND --help` prints the same text. These options stand before the command:"


def page() -> str:
    root = command_tree()
    parts = [markdown.GENERATED, "# Commands", _index(), _INTRODUCTION, _parameters(root), _prose(root.epilog)]
    for title, names in GROUPS.items():
        parts.append(f"## {title}")
        for name in names:
            parts.extend(_section(name, root.commands[name]))
    return markdown.blocks(parts)


def _index() -> str:
    rows = []
    for title, names in GROUPS.items():
        links = ", ".join(f"[{name}](#{name})" for name in names)
        rows.append((title, links))
    return markdown.table(("purpose", "commands"), rows)


def _section(path: str, command: Any) -> Iterator[str]:
    """The blocks of a command, and then those of its subcommands."""
    usage = " ".join(command.collect_usage_pieces(typer.Context(command)))
    yield f"### {path}"
    yield f"```\nhalab {path} {usage}\n```"
    yield _prose(command.help)
    yield _parameters(command)
    yield from _epilog(command.epilog or "")
    for name, subcommand in getattr(command, "commands", {}).items():
        if not subcommand.hidden:
            yield from _section(f"{path} {name}", subcommand)


def _parameters(command: Any) -> str:
    rows = []
    for parameter in command.params:
        record = parameter.get_help_record(typer.Context(command))
        if record is None:
            continue
        spelling, meaning = record
        if parameter.param_type_name == "argument":
            spelling = parameter.metavar
        rows.append((f"`{spelling.strip()}`", _prose(meaning)))
    return markdown.table(("argument or option", "meaning"), rows) if rows else ""


def _epilog(text: str) -> Iterator[str]:
    """An epilog's examples become one code block, and its other paragraphs follow that."""
    paragraphs = [paragraph for paragraph in _without_markup(text).split("\n\n") if paragraph != "Examples:"]
    examples = [paragraph for paragraph in paragraphs if _is_example(paragraph)]
    if examples:
        yield "\n".join(["```", *examples, "```"])
    for paragraph in paragraphs:
        if paragraph not in examples:
            yield _prose(paragraph)


def _is_example(paragraph: str) -> bool:
    return paragraph.startswith(("./halab", "eval ")) and not paragraph.endswith(".")


def _without_markup(text: str) -> str:
    return re.sub(r"\[/?bold\]", "", text).replace("\\[", "[")


def _prose(text: str) -> str:
    """A help text as Markdown, which would take `<key>` for a tag."""
    return re.sub(" +", " ", _without_markup(text)).replace("<", "&lt;")
