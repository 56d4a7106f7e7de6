"""PROJECT: prints the numbers and switches that it and its libraries define, as src/halab/admission/native has them."""

# OpenStack is in the images only.
# mypy: ignore-errors

import sys
from collections.abc import Iterator

from oslo_config import types
from own.oslo import defined

#: The sections of storage drivers, of which an import takes nothing.
DRIVERS = ("backend_defaults", "libvirt", "vmware", "glance.store")


def kind(option) -> str:
    if option.multi or option.secret:
        return ""
    if isinstance(option.type, types.Boolean):
        return "switch"
    if not isinstance(option.type, types.Number) or option.type.choices:
        return ""
    low, high = option.type.min, option.type.max
    limits = (
        "" if low is None and high is None else f" {'-inf' if low is None else low} {'inf' if high is None else high}"
    )
    return ("whole" if option.type.num_type is int else "number") + limits


def lines(project: str) -> Iterator[str]:
    sections = {section: options for section, options in defined(project).items() if not section.startswith(DRIVERS)}
    present = {f"{section}.{name}": option for section, options in sections.items() for name, option in options.items()}
    for name, option in present.items():
        if not kind(option):
            continue
        yield f"{name} {kind(option)}"
        section = name.rpartition(".")[0]
        for old in option.deprecated_opts:
            former = f"{old.group or section}.{old.name or option.dest}".replace("-", "_")
            if former not in present:
                yield f"{former} means {name}"


print("\n".join(lines(sys.argv[1])))
