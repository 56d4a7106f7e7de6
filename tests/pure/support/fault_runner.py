"""Runs a workload without a cloud."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from halab.fault import Operation, Workload
from halab.fault.runner import Pace, Runner, stopwatch


@contextmanager
def running(
    invoke: Callable[[int], object], pace: Pace, concurrency: int = 32, **attributes: object
) -> Iterator[tuple[Runner, list[Operation]]]:
    workload = type("Load", (Workload,), {"invoke": staticmethod(invoke), "concurrency": concurrency, **attributes})()
    recorded: list[Operation] = []
    runner = Runner(workload, pace, stopwatch(), recorded.append)
    runner.start()
    try:
        yield runner, recorded
    finally:
        runner.stop(abandon=True)
        runner.join()
