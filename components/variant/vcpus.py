"""How many vCPUs a role's nodes get on KVM if the stack file does not say. Pure."""

from __future__ import annotations

from halab.components.variant.model import RoleSpec, Service, Stack

#: A node that runs nothing else hardly computes.
_IDLE = {Service.NFS, Service.GATEWAY}
#: Each API is one process, so only instances could keep more than four busy.
_MOST, _MOST_FOR_INSTANCES = 4, 8


def suitable(stack: Stack, cores: int) -> tuple[tuple[str, int], ...]:
    """The roles that get more than one vCPU, each with its number. The busy nodes share the host's cores evenly."""
    busy_roles = [spec for spec in stack.roles if not _IDLE.issuperset(spec.services)]
    share = cores // max(1, sum(spec.count for spec in busy_roles))
    if share < 2:
        return ()
    return tuple((str(spec.role), min(share, _most(spec))) for spec in busy_roles)


def _most(spec: RoleSpec) -> int:
    return _MOST_FOR_INSTANCES if Service.COMPUTE in spec.services else _MOST
