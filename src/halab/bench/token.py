"""A keystone token through the stack's VIP, asked until it comes: `python -m halab.bench.token STACK SECONDS`.

A process of its own, because it moves into the stack's network; $HALAB_PROJECT has the stack's file. Exit code 1 with
one line on stderr when no token came.
"""

from __future__ import annotations

import asyncio
import os
import sys
import time
from pathlib import Path

from halab.stack import account
from halab.stack.connection import network, running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.verify.client import Rejected, get_token
from halab.verify.context import Context


def main(stack: str, timeout: float) -> str:
    """Why keystone issued no token, or ""."""
    workspace = Workspace.load(Path(os.environ["HALAB_PROJECT"]), stack)
    hypervisor, own = running(workspace), Keys.of(workspace)

    async def nowhere(node: str, script: str) -> str:
        raise AssertionError("a token needs no node")

    context = Context(workspace.topology, nowhere, own.secrets, own.ca, timeout=timeout, login=account.login(workspace))
    with network(hypervisor):
        return asyncio.run(_ask(context, time.monotonic() + timeout))


async def _ask(context: Context, deadline: float) -> str:
    while True:
        try:
            await get_token(context, None)
            return ""
        except Rejected as error:
            return str(error)
        except (OSError, ValueError) as error:
            if time.monotonic() > deadline:
                return f"no token through the VIP within {context.timeout:.0f} s; last: {error}"
        await asyncio.sleep(0.25)


if __name__ == "__main__":
    if why := main(sys.argv[1], float(sys.argv[2])):
        print(why, file=sys.stderr)
        sys.exit(1)
