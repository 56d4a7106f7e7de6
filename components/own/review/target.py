"""What a review looks at."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from halab.components.own.node.merge import merge
from halab.components.variant.own import Setting
from halab.components.variant.problems import nearest, shown


@dataclass(frozen=True, slots=True)
class Target:
    """One program's generated files as one text, and the settings that go into them."""

    syntax: str
    text: str
    settings: tuple[Setting, ...]

    def merged(self) -> str:
        options = ((setting.key, setting.section, setting.option, setting.value) for setting in self.settings)
        return merge(self.syntax, self.text, options)


def no_such_section(setting: Setting, existing: Iterable[str], rule: str) -> str:
    """`rule`: what would make it a section of the user's own."""
    headings = tuple(existing)
    kind, _, name = setting.section.partition(" ")
    by_name = {heading.partition(" ")[2] or heading: heading for heading in headings}
    meant = by_name.get(nearest(name or kind, by_name))
    hint = f"did you mean {meant}? " if meant else ""
    key = f"settings.{setting.service}.{setting.section}"
    return (
        f"{key}: {shown(setting.section)}: halab writes no such section{rule}; {hint}there are: {', '.join(headings)}"
    )


def one_value_needed(setting: Setting) -> str:
    return f"{setting.key}: a list: this option takes one value, so only the last item would count"


def has_several(setting: Setting) -> bool:
    return isinstance(setting.value, list) and len(setting.value) > 1
