"""Checks a stack's clusters: their members, their fencing and timers, and which nodes hold the VIPs."""

from __future__ import annotations

import math
from collections.abc import Iterator

from halab.components.variant import effective
from halab.components.variant.checks.finding import SERVICES, Finding, key, named, running
from halab.components.variant.model import (
    MEMBERS,
    REMOTE_IMAGES,
    Fencing,
    Membership,
    Service,
    Stack,
    VipLayout,
    VipManager,
    image,
)
from halab.components.variant.timers import Profile

#: Corosync's documented limit of full members.
MAX_MEMBERS = 16


def membership(stack: Stack) -> Iterator[Finding]:
    for spec in stack.roles:
        needs = (key(spec, "cluster"), key(spec, "membership"))
        if spec.cluster is None and spec.membership is not Membership.NONE:
            rule = "also needs the name of a cluster, like cluster: core"
            yield Finding(key(spec, "membership"), spec.membership, rule, needs)
        if spec.cluster is not None and spec.membership is Membership.NONE:
            yield Finding(key(spec, "cluster"), spec.cluster, "also needs membership: full or remote", needs)
        remote = spec.membership is Membership.REMOTE and spec.role in MEMBERS[Membership.REMOTE]
        if remote and image(spec.role, spec.services) not in REMOTE_IMAGES:
            rule = (
                f"no image has both pacemaker_remote and {', '.join(spec.services)}, because the controllers' "
                "pacemaker package conflicts with it; remove cluster and membership, or move the services to "
                "another role"
            )
            yield Finding(key(spec, "membership"), spec.membership, rule, (*needs, key(spec, "services")))
        elif spec.role not in MEMBERS[spec.membership]:
            rule = (
                f"the image of role {spec.role} lacks the packages for this membership, which is available to "
                f"{named(MEMBERS[spec.membership])}"
            )
            yield Finding(key(spec, "membership"), spec.membership, rule, needs)


def quorum(stack: Stack) -> Iterator[Finding]:
    everywhere = ("roles.*.cluster", "roles.*.membership")
    for cluster in sorted({spec.cluster for spec in stack.roles if spec.cluster}):
        mine = [spec for spec in stack.roles if spec.cluster == cluster]
        full = [spec for spec in mine if spec.membership is Membership.FULL]
        members = sum(spec.count for spec in full)
        if not full:
            rule = "this cluster has pacemaker_remote nodes but no full member; give a role membership: full in it"
            yield Finding(key(mine[0], "cluster"), cluster, rule, everywhere)
            continue
        if members == 1 and stack.trial:
            continue
        needs = (*everywhere, *(key(spec, "count") for spec in full), "trial")
        together = "" if len(full) == 1 else f" ({' + '.join(f'{spec.count} {spec.role}' for spec in full)})"
        if members > MAX_MEMBERS:
            rule = (
                f"a cluster has at most {MAX_MEMBERS} full members{together} (corosync's limit), and their number "
                "must be odd: use 15"
            )
        elif members < 3 or members % 2 == 0:
            near = (str(count) for count in (members - 1, members + 1) if 3 <= count < MAX_MEMBERS)
            right = "3, or 1 with trial: true" if members == 1 else " or ".join(near)
            rule = f"a cluster needs an odd number of full members{together}, 3 to 15, for quorum: {right}"
        else:
            continue
        yield Finding(key(full[0], "count"), members, rule, needs)


def vips(stack: Stack) -> Iterator[Finding]:
    proxies, daemons = running(stack, Service.HAPROXY), running(stack, Service.KEEPALIVED)
    manager, needs = str(stack.vips.manager), (SERVICES, "roles.*.membership")
    if stack.vips.manager is VipManager.KEEPALIVED:
        if not daemons:
            rule = "no role lists the service keepalived: add it where haproxy is"
            yield Finding("vips.manager", manager, rule, needs)
        for spec in proxies:
            if spec.membership is Membership.FULL and spec in daemons:
                rule = f"the cluster of role {spec.role} would hold the same addresses: use pacemaker"
                yield Finding("vips.manager", manager, rule, needs)
    else:
        for spec in daemons:
            rule = "vips.manager is pacemaker, and both cannot manage the same addresses: remove keepalived"
            yield Finding(key(spec, "services"), "keepalived", rule, ("vips.manager",))
        if proxies and not any(spec.membership is Membership.FULL for spec in proxies):
            rule = "the role that runs haproxy is not a full member of a cluster: make it one, or use keepalived"
            yield Finding("vips.manager", manager, rule, needs)
        elif proxies and Service.HAPROXY not in stack.cluster.manages:
            rule = "haproxy must be in cluster.manages, because the VIPs follow Pacemaker's haproxy resource"
            yield Finding("vips.manager", manager, rule, (*needs, "cluster.manages"))
    for spec in daemons:
        if proxies and spec not in proxies:
            rule = (
                f"keepalived tracks the haproxy on its own node, but role {spec.role} does not run haproxy: "
                f"{proxies[0].role} does"
            )
            yield Finding(key(spec, "services"), "keepalived", rule, (SERVICES,))
    if stack.vips.spread and stack.vips.layout is VipLayout.SHARED:
        rule = (
            "layout shared has only one address, so there is nothing to spread; use layout: per-service, or "
            "remove spread"
        )
        yield Finding("vips.spread", True, rule, ("vips.layout",))


def fencing(stack: Stack) -> Iterator[Finding]:
    clustered = [spec for spec in stack.roles if spec.cluster]
    if not clustered:
        return
    if stack.cluster.fencing is Fencing.NONE:
        rule = "a Pacemaker cluster without fencing loses data; use xvm, or leave the key out"
        yield Finding("cluster.fencing", "none", rule, ("roles.*.cluster",))
    host = stack.hypervisor.uri.partition("://")[2].partition("/")[0]
    if host and not stack.hosts:
        rule = (
            "the fence daemon listens on a bridge of the host that runs halab: run halab on that host, with uri: system"
        )
        yield Finding("hypervisor.uri", stack.hypervisor.uri, rule, ("roles.*.cluster",))


def timers(stack: Stack) -> Iterator[Finding]:
    members = max(
        (
            sum(s.count for s in stack.roles if s.cluster == name and s.membership is Membership.FULL)
            for name in {spec.cluster for spec in stack.roles if spec.cluster}
        ),
        default=0,
    )
    # Whether `auto` means `patient` depends on the host, and the file must be valid on any.
    patient = stack.with_auto(Profile.PATIENT)
    timing = effective.timing(patient)
    agreed = math.ceil(timing.detection(members))
    if members and timing.stonith <= agreed:
        token, consensus = effective.token(patient, members), effective.consensus(patient, members)
        causes = f"{token.key} {timing.token}"
        if timing.consensus is not None:
            causes += f" and {consensus.key} {consensus.milliseconds}"
        rule = (
            f"must be longer than the {agreed:.0f} s that {members} members need to detect a lost node with "
            f"{causes}: use {agreed + 1:.0f} or more, or a shorter token"
        )
        needs = ("timers.profile", "timers.token", "roles.*.count", "roles.*.cluster", "roles.*.membership")
        yield Finding("timers.stonith", timing.stonith, rule, needs)
