"""Whether a node is still starting a service.

No health check can pass meanwhile, and on a small host the start and the check together make probes time out.
"""

from __future__ import annotations

import shlex

from halab.api.node import Node
from halab.debug import ignoring
from halab.errors import HalabError

_LIST = ("systemctl", "list-units", "--state=activating", "--plain", "--no-legend")
_TIMEOUT = 5.0


def starting(node: Node) -> str:
    """A line that names the starting units; "" if there are none, or if the node does not answer."""
    units = [f"{unit}.service" for unit in node.units]
    with ignoring(HalabError):
        if units and node.power_state().runs:
            listed = node.run(shlex.join((*_LIST, *units)), timeout=_TIMEOUT).stdout.split()
            if names := sorted({unit.removesuffix(".service") for unit in units if unit in listed}):
                return f"{node} is starting {', '.join(names)}"
    return ""
