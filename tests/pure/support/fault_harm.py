"""Made-up requests of a probe."""

from __future__ import annotations

from collections.abc import Callable

from halab.fault import Operation, Outcome

TIMEOUT = 2.0


def requests(interval: float, seconds: float, answer: Callable[[int, float], float | None]) -> list[Operation]:
    """`answer` gives the time of the answer to a request's number and start, or None for an error at once."""
    operations = []
    for number in range(round(seconds / interval)):
        start = number * interval
        if (end := answer(number, start)) is None:
            operations.append(Operation(number, start, start + 0.01, Outcome.FAILED))
        elif end - start > TIMEOUT:
            operations.append(Operation(number, start, start + TIMEOUT, Outcome.UNKNOWN))
        else:
            operations.append(Operation(number, start, end))
    return operations
