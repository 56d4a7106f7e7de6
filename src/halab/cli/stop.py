"""halab stop"""

from __future__ import annotations

import json

from halab.cli import options

HELP = options.prose(
    """Power a stack's nodes off to free the host's memory, and keep their data.

The next ./halab up boots the nodes, waits for their services, and then applies any changes of the stack file. Data in
memory is lost, and instances lose power. ./halab down removes a stopped stack."""
)

EPILOG = """Examples:

./halab stop

./halab stop --stack mine && ./halab up --stack mine"""


def stop(stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> None:
    result = options.cloud(options.deployed(stack), as_json).stop()
    from halab.screen.text import counted, duration

    if as_json:
        print(json.dumps({"stack": stack, "nodes": result.nodes, "seconds": round(result.seconds, 1)}, indent=1))
    else:
        done = f" after {duration(result.seconds)} ({counted(len(result.nodes), 'node')} powered off)"
        options.reporter().say(f"{done}; ./halab up --stack {stack} starts it", "success", f"{stack} is stopped")
