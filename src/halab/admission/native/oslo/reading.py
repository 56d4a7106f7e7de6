"""What the files of all OpenStack services mean for the lab. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from halab.admission.native import failover, places
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Reading, keys_of
from halab.admission.native.oslo import caches, queues, scopes
from halab.admission.native.oslo.queues import Queues
from halab.admission.native.oslo.scopes import Scope
from halab.admission.native.source import Source
from halab.components.variant.own import OPENSTACK
from halab.screen.text import listed

#: halab's guards that are no timers. A node's file without one of them takes it away.
_GUARDS = re.compile(r"\w*database\.(mysql_wsrep_sync_wait|max_retries)")
_PREFETCH = (queues.SECTION, "rabbit_qos_prefetch_count")


def read(sources: Sequence[Source], lab: Lab) -> Reading:
    policies = [source for source in sources if source.service == places.POLICIES]
    all_scopes = scopes.of([source for source in sources if source.service != places.POLICIES], lab)
    types = Queues.of(all_scopes, has_mirroring_policy=any(source.has('.*"ha-mode"') for source in policies))
    options = [_fitted(types.judged(option), lab) for option in scopes.merged(all_scopes)]
    cached = caches.completed(options, lab)
    # What nova gives the probe in its place outranks global.conf.
    taken = sorted(cached.options, key=lambda option: "nova" in option.line.file.lower())
    keys = [*scopes.kept_apart(all_scopes, lab), *keys_of(taken), *cached.keys]
    keys = [*_unguarded(all_scopes, types, lab), *(key for key in keys if not queues.is_of_type(key)), *types.keys()]
    return Reading(cached.options, keys, [*types.differences(), *_differences(all_scopes, cached.options, lab)])


def _fitted(option: Option, lab: Lab) -> Option:
    if lab.runs(option.service) or not option.name:
        return option
    # The probe `rpc` stands in for nova.
    if option.section == queues.SECTION and (option.service == "nova" or queues.is_of_type(option.key)):
        return replace(option, service=OPENSTACK)
    return replace(option, why=lab.absence(option.service))


def _unguarded(all_scopes: Sequence[Scope], types: Queues, lab: Lab) -> Iterator[Key]:
    given = {(option.service, option.section, option.name) for scope in all_scopes for option in scope.options}
    rendered = {scope.service for scope in all_scopes if scope.is_rendered}
    for service, section, name in lab.assigned:
        is_prefetch = (section, name) == _PREFETCH and not types.chosen.rabbit_stream_fanout
        is_given = any((level, section, name) in given for level in (service, OPENSTACK))
        if service in rendered and not is_given and (is_prefetch or _GUARDS.fullmatch(f"{section}.{name}")):
            yield Key(service, section, name, [])


def _differences(all_scopes: Sequence[Scope], options: Sequence[Option], lab: Lab) -> Iterator[str]:
    running = [scope for scope in all_scopes if lab.runs(scope.service)]
    differing = {option.service for option in options if option.is_shadowed and failover.governs(option.key)}
    if differing:
        yield f"{listed(sorted(differing))}: your processes differ in options of failover, and the lab's do not"
    if overridden := sorted({scope.service for scope in running} - {s.service for s in running if s.is_rendered}):
        names = "OpenStack" if OPENSTACK in overridden or len(overridden) > 3 else listed(overridden)
        yield f"{names}: halab has seen overrides, but not your deployer's own values"
    drivers = [str(option.value) for option in options if option.name == "mechanism_drivers"]
    if lab.runs("neutron") and drivers and "ovn" not in drivers[-1]:
        yield "neutron: your routers and DHCP fail over between agents, and the lab's between OVN's chassis"
    for scope in (scope for scope in running if scope.is_rendered):
        given = {f"{option.section}.{option.name}" for option in scope.options}
        if scope.service == "keystone" and "cache.backend" not in given:
            yield "keystone: yours has no cache, and the lab's uses memcached"
        if scope.service == "nova-compute" and "DEFAULT.resume_guests_state_on_host_boot" not in given:
            yield "nova-compute: the lab's starts its instances again after a reboot, and yours does not"
