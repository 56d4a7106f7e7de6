"""The result of a check of a stack file, and the helpers that the checks share."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Set
from dataclasses import dataclass

from halab.components.variant.model import TIERS, Role, RoleSpec, Service, Stack

#: Of any role.
SERVICES = "roles.*.services"


@dataclass(frozen=True, slots=True)
class Finding:
    """A broken rule, which is reported at the dotted `key`.

    `needs` has the other keys that it is based on. In those, `*` stands for any role.
    """

    key: str
    value: object
    rule: str
    needs: tuple[str, ...]


Check = Callable[[Stack], Iterator[Finding]]


def running(stack: Stack, service: Service) -> tuple[RoleSpec, ...]:
    return tuple(spec for spec in stack.roles if service in spec.services)


def key(spec: RoleSpec, name: str) -> str:
    return f"roles.{spec.role}.{name}"


def first(roles: Set[Role]) -> Role:
    return min(roles, key=tuple(Role).index)


def named(roles: Set[Role]) -> str:
    """List the roles for a message. The many tiers of single services are summed up in one phrase."""
    tiers = ", or a tier of one service" if roles & set(TIERS) else ""
    return ", ".join(sorted(set(roles) - set(TIERS))) + tiers
