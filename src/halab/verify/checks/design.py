"""Reports the known limitations."""

from __future__ import annotations

from halab.status.limits import limits
from halab.verify.context import Context
from halab.verify.report import Finding


async def design(context: Context) -> list[Finding]:
    """The known limitations of the architecture and the kind of node."""
    found = limits(context.topology, context.kind)
    return [Finding(one.name, True, one.text, by_design=one.source) for one in found]


CHECKS = (design,)
