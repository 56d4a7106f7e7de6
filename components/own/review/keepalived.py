"""The review of keepalived's settings."""

from __future__ import annotations

import re
from collections.abc import Iterator

from halab.components.own.node.keepalived import BLOCKS, INSTANCES, headings
from halab.components.own.node.lines import ADDS, texts
from halab.components.own.review.target import Target, has_several, no_such_section, one_value_needed
from halab.components.variant.own import Setting

#: halab's blocks, and what each is for.
_GUARDS = {
    "track_script": "takes the address from a node whose HAProxy hangs",
    "track_process": "takes the address from a node whose HAProxy has ended",
    "unicast_peer": "names the other nodes",
    "virtual_ipaddress": "has the VIP",
}


def refusals(target: Target) -> Iterator[str]:
    existing = [INSTANCES, *(name for name in headings(target.text.splitlines()) if "track_process" not in name)]
    own_scripts = {setting.section for setting in target.settings if setting.option == "script"}
    for setting in target.settings:
        is_block = BLOCKS.fullmatch(setting.option.removeprefix(ADDS))
        if setting.section not in existing and not (_is_script(setting) and setting.section in own_scripts):
            yield no_such_section(setting, existing, ", and a new one needs script" if _is_script(setting) else "")
        elif has_several(setting) and not is_block:
            yield one_value_needed(setting)
        elif setting.option.startswith(ADDS) and not is_block:
            yield f"{setting.key}: {setting.option!r}: only a block like track_script takes additions; remove the +"


def _is_script(setting: Setting) -> bool:
    return setting.section.startswith("vrrp_script ")


def warnings(target: Target) -> Iterator[str]:
    merged = target.merged()
    for setting in target.settings:
        option = setting.option
        if option in _GUARDS and setting.value is not False and not _restates(target.text, setting):
            yield f"{setting.key}: replaces halab's block, which {_GUARDS[option]}; the key +{option} adds to it"
        elif setting.value is False and not re.search(rf"^ +{option}\b", target.text, re.MULTILINE):
            yield f"{setting.key}: false removes a line, and halab writes none; to pass the word on, write 'false'"
        elif option == "priority":
            yield f"{setting.key}: gives every node the same priority; after a partition two of them may keep the VIP"
        elif option == "preempt_delay" and "    nopreempt\n" in merged:
            yield f"{setting.key}: has no effect beside halab's nopreempt; add nopreempt: false"
        elif option == "advert_int" and (missed := _missed_adverts(target)):
            yield f"{setting.key}: a backup still waits for {missed} adverts; set down_timer_adverts too"
        name = setting.section.partition(" ")[2]
        if _is_script(setting) and not re.search(rf"^ {{8}}{re.escape(name)}( |$)", merged, re.MULTILINE):
            yield f"settings.keepalived.{setting.section}: no instance tracks it; add it to vrrp_instance.+track_script"


def _restates(generated: str, setting: Setting) -> bool:
    blocks = re.findall(rf"^    {setting.option} \{{\n([^}}]*)", generated, re.MULTILINE)
    return set(" ".join(blocks).split()) <= set(" ".join(texts(setting.value)).split())


def _missed_adverts(target: Target) -> str:
    """halab's number of them, unless the user gives one."""
    generated = re.search(r"down_timer_adverts (\d+)", target.text)
    given = any(setting.option == "down_timer_adverts" for setting in target.settings)
    return generated[1] if generated and not given else ""
