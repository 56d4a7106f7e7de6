"""Stacks with lab hosts."""

from __future__ import annotations

from typing import Any

from halab.components.model.topology import Topology, derive
from halab.components.variant import parse
from tests.pure.support.policy import edited

BMC = {"address": "192.0.2.103", "user": "admin", "password_file": "~/bmc"}


def host(number: int, memory: int = 16384) -> dict[str, Any]:
    uri = {"uri": f"qemu+ssh://root@lab-{number}.invalid/system"} if number > 1 else {}
    return {"address": f"192.0.2.{10 + number}", "memory": memory, **uri}


def described(**changes: Any) -> dict[str, Any]:
    return edited("examples/Pulumi.three-hosts.yaml", changes)


def example(**changes: Any) -> Topology:
    return derive(parse("any", described(**changes)))
