"""corosync.conf. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from halab.admission.native.blocks import block_lines
from halab.admission.native.option import TIMERS, Option, Source, Why, typed
from halab.admission.native.screening import Rules, screened

_LINE = re.compile(r"(\w+)\s*:(.*)")
#: Matched against `section.option`.
_RULES: Rules = (
    (r"nodelist\..*|totem\.interface\.member\..*|.*\.(bindnetaddr|mcast\w+|cluster_name|nodeid)", Why.ADDRESS),
    (r"totem\.(crypto_\w+|secauth|key|keyfile)", Why.SECRET),
    (r"logging\..*", Why.LOGGING),
    (
        r"totem\.((config_|ip_)?version|(knet_)?transport|\w*mtu|rrp_\w+|link_mode|threads|clear_node_high_bit)",
        Why.LAYOUT,
    ),
    (r"totem\.interface\.((link|ring)number|ttl|broadcast|knet_(transport|link_priority))", Why.LAYOUT),
    (r"quorum\.(provider|two_node|expected_votes\w*|votes|auto_tie_breaker_node|device\..*)", Why.LAYOUT),
    (r"(?!(totem|totem\.interface|quorum)\.\w+$).*", Why.LAYOUT),
)


def options(source: Source) -> Iterator[Option]:
    for number, headings, line in block_lines(source, comments="#"):
        match = _LINE.fullmatch(line)
        if match is None or not headings:
            raise source.refusal(number, "an option like name: value, within a block like totem { }, is needed")
        option = source.option(number, ".".join(headings), match[1], typed(match[2].strip()))
        if (option.section, option.name) == ("totem", "token") and type(option.value) is int:
            yield replace(option, service=TIMERS, section="")
        else:
            yield screened(option, _RULES, name=f"{option.section}.{option.name}")
