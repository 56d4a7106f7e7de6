"""What the architecture cannot do, told and not skipped."""

from __future__ import annotations

from halab.status.limits import limits
from halab.verify.context import Context
from halab.verify.report import Finding


async def design(context: Context) -> list[Finding]:
    """What is not asked because the architecture cannot do it."""
    found = limits(context.topology, containers=context.containers)
    return [Finding(one.name, True, one.text, by_design=one.source) for one in found]


CHECKS = (design,)
