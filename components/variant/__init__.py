"""A stack file as frozen values: what was asked for, checked, before any of it means a VM.

`stacks/Pulumi.<stack>.yaml` is the Pulumi stack file; halab's part is the object under `config: halab:stack:`.
`parse` and `load` report every mistake of a file at once, one line each: line, key, value, rule, what would be right.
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
