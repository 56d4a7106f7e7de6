"""Checks which roles run each service, on how many nodes, and that the services which it needs are there."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict

from halab.components.variant import model
from halab.components.variant.checks.finding import SERVICES, Finding, first, key, named, running
from halab.components.variant.model import HOMES, CacheScope, Evacuation, Membership, Networks, Service, Stack

#: What every cloud needs.
_NEEDED = (Service.GALERA, Service.RABBITMQ, Service.HAPROXY, Service.KEYSTONE)
_BESIDE = {service: Service(service.facts.beside) for service in Service if service.facts.beside}

#: The services that a trial can have on one node. The others with a `least` need that many even there.
_TRIABLE = frozenset({Service.HAPROXY, Service.OVN})


def homes(stack: Stack) -> Iterator[Finding]:
    for spec in stack.roles:
        for service in spec.services:
            if spec.role not in model.homes(service):
                rule = (
                    f"the image of role {spec.role} does not have this service; it is available to "
                    f"{named(model.homes(service))}"
                )
                yield Finding(key(spec, "services"), str(service), rule, ())


def services(stack: Stack) -> Iterator[Finding]:
    if not stack.roles:
        rule = "the roles of the cloud are needed; copy those of stacks/Pulumi.collapsed.yaml"
        yield Finding("roles", None, rule, ("roles",))
        return
    for service in stack.services:
        specs = running(stack, service)
        if len(specs) > 1:
            roles = " and ".join(spec.role for spec in specs)
            yield Finding(key(specs[1], "services"), str(service), f"is run by {roles}; only one role may run it", ())
        elif service in _NEEDED and not specs:
            rule = f"no role runs it; every cloud needs it: add it to the services of {first(HOMES[service])}"
            yield Finding("roles", str(service), rule, (SERVICES,))
    depends = [(one, Service(name), why) for one in stack.services for name, why in one.facts.needs.items()]
    for service, needed, why in depends:
        for spec in running(stack, service):
            others = [other for other in Service if other.facts.replaces == needed]
            if not any(running(stack, one) for one in (needed, *others)):
                rule = f"needs {needed}, which no role runs ({why}): give role {first(HOMES[needed])} that service"
                rule += "".join(f", or {other}" for other in others)
                yield Finding(key(spec, "services"), str(service), rule, (SERVICES,))
    for service in Service:
        for spec in running(stack, service):
            if service.facts.replaces in spec.services:
                rule = f"takes the place of {service.facts.replaces}: list only one of them"
                yield Finding(key(spec, "services"), str(service), rule, ())
    for service, api in _BESIDE.items():
        for spec in running(stack, api):
            for beside in running(stack, service):
                if beside is not spec:
                    rule = f"must run on the same nodes as {api}: give it to role {spec.role}"
                    yield Finding(key(beside, "services"), str(service), rule, (SERVICES,))


def numbers(stack: Stack) -> Iterator[Finding]:
    """Yields a finding for each service that runs on a number of nodes which it cannot work with."""
    for service, breaker in ((Service.GALERA, Service.GARBD), (Service.RABBITMQ, Service.TIEBREAKER)):
        ties = len(running(stack, breaker))
        for spec in running(stack, service):
            votes = spec.count + ties
            if votes == 1 and stack.trial:
                continue
            if spec.count < 2 or votes % 2 == 0:
                rule = f"{service} needs an odd number of votes, 3 or more, and has {votes}"
                if spec.count == 2:
                    rule += f"; a third node, or {breaker} on another role for the third vote"
                elif ties:
                    rule += f"; an even number of nodes, or no {breaker}"
                yield Finding(key(spec, "count"), spec.count, rule, (SERVICES,))
        for spec in running(stack, breaker):
            if service in spec.services:
                rule = f"its vote only helps on a node without {service}: give it to another role"
                yield Finding(key(spec, "services"), str(breaker), rule, ())
    for service in Service:
        number = service.facts.least
        for spec in running(stack, service):
            alone = spec.count == 1 and stack.trial and service in _TRIABLE
            if spec.count < number and not alone:
                rule = f"{service} needs {number} nodes or more to survive the loss of one"
                yield Finding(key(spec, "count"), spec.count, rule, (key(spec, "services"),))
    for spec in running(stack, Service.CEPH):
        if spec.count > Service.CEPH.facts.least:
            rule = f"ceph runs on exactly {Service.CEPH.facts.least} nodes; for more space, give them a larger disk"
            yield Finding(key(spec, "count"), spec.count, rule, (key(spec, "services"),))
    for spec in running(stack, Service.NFS):
        if spec.count > 1:
            rule = "nfs runs on exactly one node, because nothing replicates its data; 1 is needed"
            yield Finding(key(spec, "count"), spec.count, rule, (key(spec, "services"),))


def managed(stack: Stack) -> Iterator[Finding]:
    for service in sorted(stack.cluster.manages):
        specs = running(stack, service)
        if not specs:
            yield Finding("cluster.manages", str(service), "no role runs it; leave it out", (SERVICES,))
        for spec in specs:
            if spec.membership is not Membership.FULL:
                rule = f"role {spec.role} is not a full member of a cluster: give it cluster and membership: full"
                yield Finding("cluster.manages", str(service), rule, (SERVICES, key(spec, "membership")))


def opened(stack: Stack) -> Iterator[Finding]:
    for service in stack.networks.open:
        if service not in Networks().open and not running(stack, service):
            yield Finding("networks.open", str(service), "no role runs it; leave it out", (SERVICES,))


def evacuator(stack: Stack) -> Iterator[Finding]:
    """Checks that an evacuator's computes can be fenced. Instances may leave a compute only when it is surely off."""
    for spec in running(stack, Service.EVACUATOR):
        for compute in running(stack, Service.COMPUTE):
            if compute.membership is not Membership.REMOTE or compute.cluster != spec.cluster:
                rule = (
                    f"role {compute.role} is not a remote node of the evacuator's cluster, so a lost compute "
                    "would not be fenced"
                )
                needs = (*(key(one, name) for one in (spec, compute) for name in ("cluster", "membership")), SERVICES)
                yield Finding(key(spec, "services"), "evacuator", f"{rule}: leave it out", needs)
            elif Service.EVACUATOR not in stack.cluster.manages:
                rule = "must be active on only one node, which Pacemaker ensures: add it to cluster.manages"
                yield Finding(key(spec, "services"), "evacuator", rule, ("cluster.manages",))
    if not running(stack, Service.EVACUATOR):
        for name, usual in asdict(Evacuation()).items():
            if (value := getattr(stack.evacuation, name)) != usual:
                rule = (
                    "configures the evacuator, which no role runs: add evacuator to a role's services, or "
                    "leave this key out"
                )
                yield Finding(f"evacuation.{name}", value, rule, (SERVICES,))


def cache(stack: Stack) -> Iterator[Finding]:
    if stack.cache is CacheScope.SHARED:
        return
    for spec in stack.roles:
        apis = sorted(set(spec.services) & {Service.KEYSTONE, Service.GLANCE, Service.PLACEMENT})
        if apis and Service.MEMCACHED not in spec.services:
            rule = f"role {spec.role} runs {apis[0]} without a memcached of its own: add memcached there, or use shared"
            yield Finding("cache", str(stack.cache), rule, (key(spec, "services"),))
