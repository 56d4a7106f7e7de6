"""What Pulumi tells the running program, and how the program talks to its user."""

from __future__ import annotations

import pulumi


def setting(key: str) -> str:
    """The value of `halab:KEY` in the stack's configuration; empty if it is not set."""
    return pulumi.Config("halab").get(key) or ""


def stack_reference() -> str:
    """The stack as `pulumi --stack` takes it. File backends have no organizations, and report "organization"."""
    organization, stack = pulumi.get_organization(), pulumi.get_stack()
    return stack if organization in ("", "organization") else f"{organization}/{pulumi.get_project()}/{stack}"


def warn(line: str) -> None:
    pulumi.log.warn(line)


def tell(line: str) -> None:
    pulumi.log.info(line)
