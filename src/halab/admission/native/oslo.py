"""The files of oslo.config. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from halab.admission.native import ini
from halab.admission.native.option import Option, Source, Why, typed, unquoted
from halab.admission.native.screening import Rules, screened

_LINE = re.compile(r"\s*([A-Za-z_][\w.-]*)\s*[=:](.*)")
_DEFAULT = "DEFAULT"
#: Matched against `section.option`.
_RULES: Rules = (
    (r"default\.(use_(stderr|syslog|journal|json|eventlog)|log\w*|watch_log_file|verbose|\w*_log_\w+)", Why.LOGGING),
    (r".*\.(\w+_)?(workers|processes)|default\.reserved_\w+", Why.SIZE),
    (r"(profiler|ldap|federation|openid|saml2?|mapped|vnc|spice|pci|libvirt|ironic|cors|rbd|swift)\..*", Why.LAYOUT),
    (
        r"(service_user|service_auth|trustee|clients\w*|oslo_(limit|policy|middleware|reports)|healthcheck)\..*",
        Why.LAYOUT,
    ),
    (r".*\.(domain_\w+|use_keystone_\w+|\w*sasl\w*|use_queue_manager|\w*driver\w*|enable_distributed\w+)", Why.LAYOUT),
    (r".*\.(service_metadata_proxy|enabled_\w+|auth_(type|strategy)|sync_on_startup)", Why.LAYOUT),
)
_WORDS = {
    r"cache\.backend": r"oslo_cache\.memcache_pool|dogpile\.cache\.(memcached|pymemcache|null)",
    r".*\.kombu_failover_strategy": "round-robin|shuffle",
}


def options(source: Source) -> list[Option]:
    given = list(_given(source))
    backends = {
        name.partition(":")[0].strip().lower()
        for option in given
        if option.name == "enabled_backends"
        for name in str(option.value).split(",")
    }
    return [_screened(option, backends) for option in given]


def _screened(option: Option, backends: set[str]) -> Option:
    if option.section in backends:
        return option.left_out(Why.LAYOUT)
    if option.section == _DEFAULT.lower():
        return option.left_out(f"oslo.config reads only [{_DEFAULT}] in capitals")
    if option.value == "":
        return option.left_out("it has no value")
    return screened(option, _RULES, _WORDS, name=f"{option.section}.{option.name}")


def _given(source: Source) -> Iterator[Option]:
    """For oslo.config, an indented line continues the value above it."""
    pending: Option | None = None
    margin = 0
    for number, section, line in ini.section_lines(source):
        section = section if section == _DEFAULT else section.lower()
        match, indentation = _LINE.fullmatch(line), len(line) - len(line.lstrip())
        if pending and pending.section == section and indentation > margin:
            if re.match(r"\s*[a-z_]\w*\s*=", line) and not str(pending.value).endswith(",") and pending.value != "":
                raise source.refusal(number, "an indented option would continue the value above it; remove the blanks")
            pending = replace(pending, value=f"{pending.value} {line.strip()}".strip())
            continue
        if match is None or not section:
            raise source.refusal(number, f"an option like name = value, below a heading like [{_DEFAULT}], is needed")
        yield from filter(None, [pending])
        value = unquoted(re.split(r"\s[#;]", match[2])[0])
        pending, margin = source.option(number, section, match[1], typed(value)), indentation
    yield from filter(None, [pending])
