"""How much `./halab test` runs. Each level has all tests of the levels before it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from halab.selftest.parts import PARTS, Part

TIERS = ("lint", "pure", "recipe", "program", "engine", "lab")
_WORKBENCH = "a Debian root for the tests"


@dataclass(frozen=True, slots=True)
class Level:
    """`markers`: pytest's expression for its tests (tests/conftest.py). `minutes`: on two cores, with a full cache and
    with an empty one. `builds`: for a tier, the module that builds what it needs, with its arguments. `parts`: where
    there are any, only their tests run.
    """

    name: str
    runs: str
    markers: str
    minutes: tuple[int, int]
    tiers: tuple[str, ...] = TIERS
    builds: tuple[tuple[str, tuple[str, ...]], ...] = ()
    compiles: str = ""
    complete: bool = False
    parts: tuple[Part, ...] = ()
    #: On a host with room for two clouds. One cloud computes while the other waits for a timer.
    lab_workers: int = 2

    def announcement(self) -> list[str]:
        """What a run says before it begins."""
        warm, cold = self.minutes
        about = "an estimated" if self.parts else "about"
        return [
            f"{self.name}: {self.runs}",
            f"  builds, unless the cache has it: {', '.join(filter(None, (_WORKBENCH, self.compiles)))}",
            f"  takes: {about} {warm} min on two cores, {cold} min with an empty cache",
        ]


#: An estimate for the images that the tests of a part build.
_IMAGE_MINUTES = 5
_QUICK = "not thorough and not long"
_EVERYTHING = "the Pulumi CLI with Go, nine images, a Debian 13 host"
_BUILDS = (("engine", ("tests.engine.cli.build",)), ("lab", ("tests.lab.images", "all")))
FAST = Level("test --fast", "the linters, and the quick tests that need no cloud", _QUICK, (5, 6), TIERS[:-1])
DEFAULT = Level(
    "test",
    "the linters, the quick tests, and the default cloud through up, a fault and down",
    _QUICK,
    (7, 8),
    builds=(("lab", ("tests.lab.images",)),),
    compiles="the four images of the default cloud",
)
ALL = Level(
    "test --all",
    "all that CI runs: two architectures, an evacuation, the Pulumi CLI, a stock host; a skipped test fails the run",
    "not long",
    (29, 50),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
    # The third has the stock host, which takes the processor time that the clouds leave.
    lab_workers=3,
)
_PART_MINUTES = sum(part.minutes for part in PARTS)
LONG = Level(
    "test --long",
    "all that CI runs, whole clouds on the stock host, and other slow tests; a skipped test fails the run",
    "",
    (ALL.minutes[0] + _PART_MINUTES, ALL.minutes[1] + _PART_MINUTES),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
)


def of_parts(parts: Sequence[Part]) -> Level:
    """LONG, reduced to these parts and to what they need."""
    used_tiers = {tier for part in parts for tier in part.tiers}
    tiers = tuple(tier for tier in TIERS if tier in used_tiers)
    builds = list(dict.fromkeys(build for part in parts for build in part.builds))
    test_minutes = sum(part.minutes for part in parts)
    build_minutes = sum(build.minutes for build in builds) + _IMAGE_MINUTES
    return replace(
        LONG,
        name=LONG.name + "".join(f" --part {part.name}" for part in parts),
        runs="; ".join([*(part.runs for part in parts), "a skipped test fails the run"]),
        minutes=(test_minutes, test_minutes + build_minutes),
        tiers=tiers,
        builds=tuple((tiers[0], (build.module,)) for build in builds),
        compiles=", ".join([*(build.makes for build in builds), "the images that its tests use"]),
        parts=tuple(parts),
    )
