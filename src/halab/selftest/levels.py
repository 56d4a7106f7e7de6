"""How much `./halab test` runs. Each level has all tests of the levels before it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from halab.selftest.parts import PARTS, Part

TIERS = ("lint", "pure", "recipe", "program", "engine", "lab")
_WORKBENCH = "a Debian root for the tests"


@dataclass(frozen=True, slots=True)
class Level:
    """`markers`: pytest's expression for its tests (tests/conftest.py). `minutes`: on two cores, with a full cache and
    with an empty one. `builds`: for a tier, the module that builds what it needs, with its arguments. `part`: if
    there is one, only its tests run.
    """

    name: str
    runs: str
    markers: str
    minutes: tuple[int, int]
    tiers: tuple[str, ...] = TIERS
    builds: tuple[tuple[str, tuple[str, ...]], ...] = ()
    compiles: str = ""
    complete: bool = False
    part: Part | None = None
    #: On a host with room for two clouds. One cloud computes while the other waits for a timer.
    lab_workers: int = 2

    def announcement(self) -> list[str]:
        """What a run says before it begins."""
        warm, cold = self.minutes
        about = "an estimated" if self.part and not self.part.is_measured else "about"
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
    (44, 63),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
    # The third has the stock host, which takes the processor time that the clouds leave.
    lab_workers=3,
)
_PART_MINUTES = sum(part.minutes for part in PARTS)
LONG = Level(
    "test --long",
    "all that CI runs, and then each part in turn; a skipped test fails the run",
    "",
    (ALL.minutes[0] + _PART_MINUTES, ALL.minutes[1] + _PART_MINUTES),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
)


def of_part(part: Part) -> Level:
    """LONG, reduced to this part or benchmark and to what it needs."""
    build_minutes = sum(build.minutes for build in part.builds) + _IMAGE_MINUTES
    return replace(
        LONG,
        name=f"test --part {part.name}",
        runs=f"{part.runs}; a skipped test fails the run",
        minutes=(part.minutes, part.minutes + build_minutes),
        tiers=part.tiers,
        builds=tuple((part.tiers[0], (build.module,)) for build in part.builds),
        compiles=", ".join([*(build.makes for build in part.builds), "the images that its tests use"]),
        part=part,
    )
