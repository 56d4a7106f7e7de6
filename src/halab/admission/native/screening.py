"""Why an option is none of those that an import takes. Pure.

Nothing here lets an option pass. Only those pass that a reader knows as a number, a switch or one of a few words.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from halab.admission.native.option import Option, Why

#: Pairs of a pattern for a whole name, and the reason for which such an option is left out.
Rules = Sequence[tuple[str, str]]
_NUMBER_OR_SWITCH = re.compile(r"(?i)[-+]?[0-9.]{1,18} ?[a-z]{0,3}|true|false|on|off|yes|no|none")
#: By any word of an option's name.
_WORDS: Rules = (
    (r"pass(wd|word|phrase)?|pwd?|secrets?|kek|auth|cookie|salt|pin|login|credentials?|user(name|id)?", Why.SECRET),
    (r"ssl|tls|insecure|cert(s|file|ificates?)?|cafile", Why.TLS),
)
#: By its last word.
_LAST_WORDS: Rules = (
    (r"keys?|token|hash|uuid|ids?", Why.SECRET),
    (r"ur[il]s?|hosts?|hostname|ips?|addr(ess)?(es)?|ports?|servers|nodes|listen|endpoints?|connection", Why.ADDRESS),
    (r"name|domain|region|interface|donor|zone", Why.ADDRESS),
    (r"\w*(file|dir|path)s?|socket|cmd|command|script|repository", Why.PATH),
)


def reason(name: str, rules: Rules) -> str:
    return next((why for pattern, why in rules if re.fullmatch(pattern, name)), "")


def unknown(option: Option, otherwise: str = Why.UNKNOWN) -> Option:
    """Left out for what its name or its value shows; a number or a switch for `otherwise`."""
    words = re.split(r"[._-]", option.name.lower().rstrip("0123456789._"))
    by_name = next(filter(None, (reason(word, _WORDS) for word in words)), "") or reason(words[-1], _LAST_WORDS)
    return option.left_out(by_name or _by_shape(str(option.value)) or otherwise)


def _by_shape(text: str) -> str:
    if text.startswith(("/", "$")):
        return Why.PATH
    if re.search(r"://|@|[0-9]\.[0-9]{1,3}\.[0-9]|:[0-9]", text):
        return Why.ADDRESS
    return "" if _NUMBER_OR_SWITCH.fullmatch(text) else Why.TEXT
