"""Checks that each of the user's settings belongs to a service that the stack runs, and that a lock has a release."""

from __future__ import annotations

from collections.abc import Iterator

from halab.components.variant.checks.finding import SERVICES, Finding, running
from halab.components.variant.model import Stack
from halab.components.variant.own import OPENSTACK
from halab.components.variant.releases import DEBIAN


def lock(stack: Stack) -> Iterator[Finding]:
    if stack.release_lock and stack.release == DEBIAN.name:
        rule = f"{DEBIAN.name} comes from Debian's packages; set release to the one that this lock is of"
        yield Finding("release_lock", stack.release_lock, rule, ("release",))


def settings(stack: Stack) -> Iterator[Finding]:
    for name in sorted({setting.service for setting in stack.settings} - {OPENSTACK}):
        if name in ("corosync", "pacemaker"):
            if not any(spec.cluster for spec in stack.roles):
                yield Finding(f"settings.{name}", {}, "no role belongs to a cluster", ("roles.*.cluster",))
        elif not running(stack, stack.service(name)):
            yield Finding(f"settings.{name}", {}, f"no role runs {name}", (SERVICES,))
