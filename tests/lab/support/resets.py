"""`halab reset` after tenants who use every service at random, to the baselines "default" and "fixtures"."""

from __future__ import annotations

from collections.abc import Iterable

from halab import Cloud
from tests.lab.cli import cli
from tests.lab.tenants_data import Tenants, differences, observe


def play(cloud: Cloud, baseline: str, seeds: Iterable[int]) -> None:
    """The servers of "fixtures" boot at each reset, which changes their times and revisions."""
    has_booted = baseline == "fixtures"
    cloud.reset()
    if has_booted:
        Tenants(cloud, 0, "fixture").work()
        cloud.mark(baseline)
        cloud.reset(baseline)
    expected = observe(cloud, has_booted=has_booted)
    failed = []
    for seed in seeds:
        Tenants(cloud, seed).work()
        assert observe(cloud, has_booted=has_booted) != expected
        done = cloud.reset(baseline)
        print(f"[lab] round {seed}: {done.seconds:.1f} s; restarted: {done.restarted}; {done.parts}")
        left = differences(expected, observe(cloud, has_booted=has_booted))
        if done.restored or left:
            print(f"[lab] round {seed} has failed: {done.why}", *left, sep="\n")
            failed.append(seed)
    assert failed == []


def assert_resets_to_both_baselines(cloud: Cloud) -> None:
    """It leaves the cloud as it was when it was new, and verified."""
    play(cloud, "default", [1])
    play(cloud, "fixtures", [3])
    cloud.reset()
    cli(cloud).run("verify")
