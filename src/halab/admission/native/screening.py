"""Keeps addresses, paths and secrets out of the stack file. Pure.

A number or a switch cannot lead to the real cloud, so it passes unless its option's name says that it is a secret or a
port. A text passes only for an option that is known to take one of a few words.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from halab.admission.native.option import Option, Why

#: Pairs of a pattern for a whole name, and the reason for which such an option is left out.
Rules = Sequence[tuple[str, str]]
#: With a unit of time or size, or as Galera writes a duration.
_NUMBER = re.compile(
    r"(?i)[-+]?[0-9]{0,18}\.?[0-9]{1,18} ?(us|ms|[smhd]|[kmgt]i?b?)?|PT?([0-9]{1,9}\.?[0-9]{0,9}[DHMS]T?){1,4}"
)
_SWITCH = re.compile(r"(?i)true|false|on|off|yes|no")
_WORD = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,62}")
#: By the last word of an option's name.
_NAMES: Rules = (
    (r"pass(wd|word|phrase)?|pwd|secrets?|keys?|kek|token|auth|cookie|salt|pin|login|credentials?|hash", Why.SECRET),
    (r"user(name|id)?|uuid|ids?", Why.SECRET),
    (r"ur[il]s?|hosts?|hostname|ips?|addr(ess)?(es)?|ports?|servers|nodes|listen|endpoints?|connection", Why.ADDRESS),
    (r"name|domain|region|interface|donor|zone", Why.ADDRESS),
    (r"\w*(file|dir|path)s?|socket|cmd|command|script|repository", Why.PATH),
)
#: These end like the name of a secret or a path, and count something.
_COUNTS = re.compile(r"(.*[._])?(max|min|num|open)_.*|.*_per_(host|ip|user|port)|quota[._].*|token")
_TLS = re.compile(r"(.*[._-])?(ssl|tls|insecure|cert(s|file|ificates?)?|secure_transport)([._-].*)?")


def reason(name: str, rules: Rules) -> str:
    return next((why for pattern, why in rules if re.fullmatch(pattern, name)), "")


def screened(option: Option, rules: Rules = (), words: Mapping[str, str] | None = None, name: str = "") -> Option:
    """`rules`: those of its program. `words`: by a pattern for the names of options, one for the texts they take.

    Both are matched against `name`, by default the option's own.
    """
    name = (name or option.name).lower()
    return option.left_out(reason(name, rules) or _objection(name, option.value, words or {}))


def _objection(name: str, value: object, words: Mapping[str, str]) -> str:
    text = str(value)
    if _TLS.fullmatch(name):
        return Why.TLS
    if value is None or _SWITCH.fullmatch(text):
        return ""
    texts = reason(name, tuple(words.items()))
    if texts and not is_number(text):
        return "" if re.fullmatch(texts, text, re.IGNORECASE) else Why.VALUE
    by_name = reason(re.split(r"[._-]", name.rstrip("0123456789._"))[-1], _NAMES)
    if is_number(text):
        return "" if _COUNTS.fullmatch(name) else by_name
    return by_name or _by_shape(text)


def is_number(text: str) -> bool:
    return bool(_NUMBER.fullmatch(text))


def _by_shape(text: str) -> str:
    if text.startswith(("/", "$")):
        return Why.PATH
    return Why.ADDRESS if re.search(r"://|@|[0-9]\.[0-9]+\.[0-9]|:[0-9]", text) else Why.TEXT


def is_plain_name(name: str) -> bool:
    """Whether a section's or an option's name has no address in it."""
    return bool(_WORD.fullmatch(name)) and not re.search(r"[0-9]+([._-][0-9]+){3}", name)
