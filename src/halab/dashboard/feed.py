"""What a dashboard shows of a cloud, as a stream of JSON objects.

`{"report": …, "troubles": […], "next": command, "hits": {fault: description}}` after every health check;
`{"samples": {probe: [[at, seconds, problem], …]}}` for every request, with `at` on the clock of time.monotonic().
"""

from __future__ import annotations

import json
import random
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from queue import SimpleQueue
from typing import Any

from halab.api.cloud import Cloud
from halab.debug import ignoring
from halab.embedded.engine.storage.lock import held
from halab.errors import DONE, HalabError, RefusedError
from halab.fault import Operation, Workload, additions, workloads
from halab.fault.runner import Runner
from halab.fault.targets import Targets
from halab.stack.connection import running
from halab.stack.workspace import Workspace
from halab.status.advice import next_command
from halab.status.document import document

#: Seconds between two health checks, which cost each node a little, and between two requests of a probe.
_CHECKS, _REQUESTS = 10.0, 1.0


def run(workspace: Workspace) -> int:
    """Print the feed until interrupted."""
    with ignoring(BrokenPipeError):
        follow(workspace, lambda line: print(json.dumps(line), flush=True), threading.Event())
    return DONE


def follow(workspace: Workspace, tell: Callable[[Mapping[str, Any]], None], ended: threading.Event) -> None:
    """Until `ended` is set. Raises RefusedError once the stack is down, or is no longer the same cloud."""
    recorded = SimpleQueue[tuple[str, Operation]]()
    with ThreadPoolExecutor(1) as checking, closing(Cloud(workspace)) as cloud, ExitStack() as probes:
        keystone, record = workloads.Keystone.of(cloud), workspace.record()
        load: dict[str, Workload] = {
            "ping": workloads.Pings(),
            "api": workloads.ApiRequests(keystone),
            "token": workloads.Tokens(keystone),
            "login": workloads.Logins(keystone),
        }
        with cloud.network():
            for name, workload in load.items():
                workload.setup(cloud)
                interval = max(_REQUESTS, 2 * workload.pace(cloud).interval)
                pace = replace(workload.pace(cloud), interval=interval, fast_interval=interval)
                runner = Runner(workload, pace, time.monotonic, partial(_put, recorded, name))
                probes.callback(runner.stop, abandon=True)
                runner.start()
        check: Future[dict[str, Any]] | None = checking.submit(observe, cloud)
        due = 0.0
        while not ended.wait(_REQUESTS):
            running(workspace)
            if (now := workspace.record()) is None or record is None or now.since != record.since:
                raise RefusedError(f"{workspace.stack}: not up; run ./halab up --stack {workspace.stack}")
            while not recorded.empty():
                name, one = recorded.get()
                tell({"samples": {name: [(one.start, one.end - one.start, one.error)]}})
            if check and check.done():
                with ignoring(HalabError):  # A busy libvirt may miss one request.
                    tell(check.result())
                check, due = None, time.monotonic() + _CHECKS
            elif not check and time.monotonic() >= due:
                check = checking.submit(observe, cloud)


def _put(queue: SimpleQueue[tuple[str, Operation]], name: str, operation: Operation) -> None:
    queue.put((name, operation))


def observe(cloud: Cloud) -> dict[str, Any]:
    """One health check, and for a healthy cloud what each fault would do now."""
    measuring = held(cloud.workspace.fault_lock)
    report, targets, hits = cloud.status(gently=measuring), Targets(cloud), {}
    for entry in additions.if_usable(cloud.workspace).catalog if report.healthy else ():
        if not entry.why_not(cloud.topology, cloud.connection.kind):
            with ignoring(HalabError):
                hits[entry.name] = str(entry.plan(targets, random.Random()))
    advice = next_command(cloud.topology, report)
    return {"report": document(report), "troubles": report.troubles, "next": advice, "hits": hits}
