"""Made-up results of faults, for tests of comparisons."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

from halab.fault.result import Result

ROOT = Path(__file__).resolve().parents[3]


def probe(outage: float) -> dict[str, Any]:
    latency = {"median": 0.02, "worst": 1.0}
    return {
        "asked": 100,
        "failures": int(outage * 2),
        "outage": outage,
        "total": outage,
        "over": True,
        "outages": [],
        "before": latency,
        "during": latency,
    }


def run(stack: str, fault: str, outage: float, well: float | None = 100.0, **more: Any) -> Result:
    found = Result(
        fault=fault,
        stack=stack,
        variant=stack,
        began="2026-11-21T15:00:00Z",
        seed=1,
        ok=True,
        problem="",
        victims=("controller-1",),
        goals={"ping": 25, "api": 30, "token": 30, "database": 30},
        probes={name: probe(outage) for name in ("ping", "api", "token", "database")},
        fenced={"controller-1": 31.0},
        steady=outage,
        well=well,
        ended=140.0,
        hands=(),
        events=((0.0, "controller-1 switched off"),),
        acknowledged=200,
        lost=0,
        checks=(),
        probe_limit=5.0,
        accelerator="qemu",
        host={"cpu": "Some CPU", "cores": 2, "memory_gib": 23.5, "kernel": "6.1"},
        versions={"halab": "abc"},
        key="0123",
    )
    return replace(found, **more)


HOST = {"cpu": "Some CPU", "cores": 2, "memory_gib": 23.5, "kernel": "6.1"}
