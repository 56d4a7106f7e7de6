"""Which differences from a release break its users. New names, more choices and wider ranges do not."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

#: What is known of an option, a key, a parameter or a Python name, such as its default.
Facts = dict[str, Any]


def breaks(released: Mapping[str, Facts], today: Mapping[str, Facts]) -> list[str]:
    """A line for each breaking change."""
    lines = [f"{name} is gone" for name in released.keys() - today.keys()]
    lines += [f"{name} is new and required" for name in today.keys() - released.keys() if today[name].get("required")]
    for name in released.keys() & today.keys():
        old, new = released[name], today[name]
        lines += [f"{name}: {fact} was {old.get(fact)}, is {new.get(fact)}" for fact in _broken_facts(old, new)]
    return sorted(lines)


def breaks_within(released: Mapping[str, Mapping[str, Facts]], today: Mapping[str, Mapping[str, Facts]]) -> list[str]:
    """The same for commands with their options, or functions with their parameters."""
    lines = [f"{name} is gone" for name in released.keys() - today.keys()]
    for name in released.keys() & today.keys():
        lines += [f"{name} {line}" for line in breaks(released[name], today[name])]
    return sorted(lines)


def _broken_facts(old: Facts, new: Facts) -> list[str]:
    def nothing_lost(fact: str) -> bool:
        return set(old.get(fact, ())) <= set(new.get(fact, ()))

    kept = {
        "default": old.get("required") or new.get("default") == old.get("default"),
        "flag": new.get("flag") == old.get("flag"),
        "kind": new.get("kind") == old.get("kind"),
        "required": not new.get("required") or old.get("required"),
        "positional_only": not new.get("positional_only") or old.get("positional_only"),
        "position": "position" not in old or new.get("position") == old["position"],
        "many": not old.get("many") or new.get("many"),
        "envvar": "envvar" not in old or new.get("envvar") == old["envvar"],
        "choices": "choices" not in new or ("choices" in old and nothing_lost("choices")),
        "min": "min" not in new or ("min" in old and new["min"] <= old["min"]),
        "max": "max" not in new or ("max" in old and new["max"] >= old["max"]),
        "abstract": set(new.get("abstract", ())) <= set(old.get("abstract", ())),
        "bases": nothing_lost("bases"),
        "values": nothing_lost("values"),
        "types": nothing_lost("types"),
        "words": nothing_lost("words") or "str" in new.get("types", ()),
    }
    return [fact for fact, ok in kept.items() if not ok]
