"""Whether the lab takes one option of an OpenStack service. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from halab.admission.native import catalog, failover, screening, values
from halab.admission.native.catalog import Known
from halab.admission.native.lab import Lab
from halab.admission.native.option import Option, Why
from halab.admission.native.oslo.parsing import DEFAULT
from halab.admission.native.screening import Rules
from halab.components.own.programs import PROJECTS
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK

#: Matched against `section.option`.
_RULES: Rules = (
    (r"DEFAULT\.(use_(stderr|syslog|journal|json|eventlog)|log\w*|watch_log_file|verbose|\w*_log_\w+)", Why.LOGGING),
    (r".*\.(\w+_)?debug", Why.LOGGING),
    (r".*\.(\w+_)?(workers|processes)|.*\.(reserved_\w+|\w*mtu|\w*allocation_ratio)|.*quota.*", Why.SIZE),
    (r".*\.\w*(_[kmgt]b|_size_cap|_bytes)|.*\.(\w+_)?(min_free|max_disk)\w*", Why.SIZE),
    (r"(profiler|ldap|federation|openid|saml2?|mapped|vnc|spice|pci|libvirt|ironic|cors|rbd)\..*", Why.LAYOUT),
    *((rf"{one.facts.client_section}\..*", Why.LAYOUT) for one in Service if one.facts.client_section),
    (r"(trustee|clients\w*|oslo_(limit|policy|middleware|reports)|healthcheck|backend_defaults)\..*", Why.LAYOUT),
    (r"security_compliance\..*", Why.SECRET),
    (r".*\.(\w+_)?port", Why.ADDRESS),
    (r".*\.heartbeat_in_pthread", "it suits only some of a service's processes, and the lab has one file for all"),
    (r"default\..*", f"oslo.config reads only [{DEFAULT}] in capitals"),
)
#: The texts that are taken.
_WORDS = {
    "cache.backend": Known(
        "words",
        ("oslo_cache.memcache_pool", *(f"dogpile.cache.{name}" for name in ("memcached", "pymemcache", "null"))),
    ),
    "oslo_messaging_rabbit.kombu_failover_strategy": Known("words", ("round-robin", "shuffle")),
}
#: Names that older releases had, and that the lab's no longer translates.
_FORMER = {
    **{
        f"{section}.idle_timeout": Known("means", (f"{section}.connection_recycle_time",))
        for section in ("database", "api_database", "placement_database")
    },
    **{
        f"{DEFAULT}.{name}": Known("means", (f"oslo_messaging_rabbit.{name}",))
        for name in ("rabbit_ha_queues", "amqp_durable_queues", "kombu_reconnect_delay", "rabbit_retry_backoff")
    },
}


def of_file(given: Sequence[Option], lab: Lab) -> Iterator[Option]:
    """An option with a former name gets its present one. It comes first, since the present name outranks it."""
    backends = {
        name.partition(":")[0].strip().lower()
        for option in given
        if option.name == "enabled_backends"
        for name in str(option.value).split(",")
    }
    pairs = [(option, _renamed(option)) for option in given]
    for _, option in sorted(pairs, key=lambda pair: pair[0] is pair[1]):
        yield option.left_out(Why.LAYOUT) if option.section in backends else _judged(option, lab)


def _known(option: Option) -> Known | None:
    name = f"{option.section}.{option.name}"
    projects = sorted(PROJECTS) if option.service == OPENSTACK else [option.service.partition("-")[0]]
    return next(
        filter(None, (catalog.known(project).get(name) for project in projects)), _WORDS.get(name) or _FORMER.get(name)
    )


def _renamed(option: Option) -> Option:
    known = _known(option)
    if known is None or known.kind != "means":
        return option
    section, _, name = known.details[0].rpartition(".")
    return replace(option, section=section, name=name)


def _judged(option: Option, lab: Lab) -> Option:
    if why := option.why or screening.reason(f"{option.section}.{option.name}", _RULES):
        return option.left_out(why)
    if option.value == "":
        return option.left_out("it has no value")
    known = _known(option)
    if known is None or known.kind == "means":
        return screening.unknown(option)
    option = values.as_kind(option, _kind_of(known))
    if failover.governs(option.key):
        return option
    if own := lab.values(option.service, option.section, option.name):
        return option if own == {str(option.value).lower()} else option.left_out(Why.OWN)
    return option.left_out(Why.FEATURE) if known.kind == "switch" else option


def _kind_of(known: Known) -> values.Kind:
    if known.kind == "words":
        return lambda text: text if text in known.details else None
    if known.kind == "switch":
        return values.switch
    return values.whole(*known.limits) if known.kind == "whole" else values.number(*known.limits)
