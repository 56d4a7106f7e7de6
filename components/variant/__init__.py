"""Reads and checks a stack file, and returns it as a frozen `Stack`.

halab's part of `stacks/Pulumi.STACK.yaml` is the mapping `halab:stack` under `config`. `parse` and `load` report all
mistakes at once, each in one line with its key, its value and the rule that it breaks.
"""

from halab.components.variant.hosts import Bmc, LabHost
from halab.components.variant.loading import load, load_deployed, stack_file, warnings
from halab.components.variant.model import (
    CARRIES,
    HOMES,
    MANAGEABLE,
    OPENABLE,
    PROXIED,
    SINGLETONS,
    TIERS,
    CacheScope,
    Evacuees,
    Fencing,
    Hypervisor,
    Membership,
    Networks,
    Role,
    RoleSpec,
    Service,
    Stack,
    Timers,
    Variant,
    VipLayout,
    VipManager,
    image,
)
from halab.components.variant.problems import StackError
from halab.components.variant.reading import CONFIG_KEY, parse

__all__ = [
    "CARRIES",
    "CONFIG_KEY",
    "HOMES",
    "MANAGEABLE",
    "OPENABLE",
    "PROXIED",
    "SINGLETONS",
    "TIERS",
    "Bmc",
    "CacheScope",
    "Evacuees",
    "Fencing",
    "Hypervisor",
    "LabHost",
    "Membership",
    "Networks",
    "Role",
    "RoleSpec",
    "Service",
    "Stack",
    "StackError",
    "Timers",
    "Variant",
    "VipLayout",
    "VipManager",
    "image",
    "load",
    "load_deployed",
    "parse",
    "stack_file",
    "warnings",
]
