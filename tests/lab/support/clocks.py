"""Compares the clocks of VMs with this host's, from outside: `python -m tests.lab.support.clocks SECONDS ADDRESS...`

It asks each guest's kernel by ICMP for that long, and prints the largest error that it has seen of each, as JSON.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Sequence

from halab import children
from halab.components.cluster.files import keep_time

#: Seconds. A reply that takes twice as long says too little.
_PRECISION = 0.05


def worst_errors(inside: Sequence[str], addresses: Sequence[object], seconds: float) -> list[float]:
    """`inside` runs a command where the addresses can be reached."""
    command = [*inside, sys.executable, "-m", __name__, str(seconds), *map(str, addresses)]
    done = children.ask(command, env=children.environment(**children.modules()), timeout=seconds + 300)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def _error(address: str) -> float:
    while True:
        reading = keep_time.ask(address, time.time())
        if reading and reading.uncertainty < _PRECISION:
            return abs(reading.error())
        time.sleep(0.1)


if __name__ == "__main__":
    end = time.monotonic() + float(sys.argv[1])
    worst = [_error(address) for address in sys.argv[2:]]
    while time.monotonic() < end:
        time.sleep(0.2)
        worst = list(map(max, worst, map(_error, sys.argv[2:]), strict=True))
    print(json.dumps(worst))
