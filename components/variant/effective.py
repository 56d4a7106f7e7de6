"""corosync's timers as they are in force: `settings.corosync.totem` outranks `timers`.

The generated files come from `Stack.timers` alone, since the nodes merge the settings into them.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from halab.components.variant.model import Stack
from halab.components.variant.timers import DEFAULT_COEFFICIENT, Timing

_TOTEM = "settings.corosync.totem"
#: corosync's own values, which count where a setting removes halab's line.
_DEFAULTS = {"token": 3000, "token_coefficient": DEFAULT_COEFFICIENT}


@dataclass(frozen=True, slots=True)
class InForce:
    """A timeout, and the key of the stack file that governs it."""

    milliseconds: int
    key: str


def _totem(stack: Stack) -> dict[str, int]:
    values: dict[str, int] = {}
    for setting in stack.settings:
        if (setting.service, setting.section) != ("corosync", "totem"):
            continue
        if str(setting.value).isdecimal():
            values[setting.option] = int(setting.value)
        elif setting.value in ([], None) and setting.option in _DEFAULTS:
            values[setting.option] = _DEFAULTS[setting.option]
    return values


def timing(stack: Stack) -> Timing:
    generated, totem = stack.timers.timing, _totem(stack)
    return replace(
        generated,
        token=totem.get("token", generated.token),
        token_coefficient=totem.get("token_coefficient", generated.token_coefficient),
        consensus=totem.get("consensus"),
    )


def token(stack: Stack, members: int) -> InForce:
    """The token timeout of a ring with this many members, including what `token_coefficient` adds."""
    key = f"{_TOTEM}.token" if "token" in _totem(stack) else "timers.token"
    return InForce(timing(stack).token_timeout(members), key)


def consensus(stack: Stack, members: int) -> InForce:
    """The consensus timeout. Unless it is set, it follows from the token timeout."""
    key = f"{_TOTEM}.consensus" if "consensus" in _totem(stack) else token(stack, members).key
    return InForce(timing(stack).consensus_timeout(members), key)
