"""How much `./halab test` runs. Each level has all tests of the levels before it."""

from __future__ import annotations

from dataclasses import dataclass

TIERS = ("lint", "pure", "recipe", "program", "engine", "lab")


@dataclass(frozen=True, slots=True)
class Level:
    """`markers`: pytest's expression for its tests (tests/conftest.py). `minutes`: on two cores, with a full cache and
    with an empty one. `builds`: for a tier, the module that builds what it needs, with its arguments.
    """

    name: str
    runs: str
    markers: str
    minutes: tuple[int, int]
    tiers: tuple[str, ...] = TIERS
    builds: tuple[tuple[str, tuple[str, ...]], ...] = ()
    compiles: str = ""
    complete: bool = False

    def announcement(self, packages: list[str]) -> list[str]:
        """What a run says before it begins. `packages`: those that it is about to install."""
        warm, cold = self.minutes
        return [
            f"{self.name}: {self.runs}",
            f"  installs: {' '.join(packages) or 'no packages'}",
            f"  builds, unless the cache has it: {self.compiles or 'nothing'}",
            f"  takes: about {warm} min on two cores, {cold} min with an empty cache",
        ]


_QUICK = "not thorough and not long"
_EVERYTHING = "the Pulumi CLI with Go, eight images, a Debian 13 host"
_BUILDS = (("engine", ("tests.engine.cli.build",)), ("lab", ("tests.lab.images", "all")))
FAST = Level("test --fast", "the linters, and the quick tests that need no cloud", _QUICK, (5, 6), TIERS[:-1])
DEFAULT = Level(
    "test",
    "the linters, the quick tests, and the default cloud through up, a fault and down",
    _QUICK,
    (8, 9),
    builds=(("lab", ("tests.lab.images",)),),
    compiles="the four images of the default cloud",
)
ALL = Level(
    "test --all",
    "all that CI runs: four architectures, the examples, the Pulumi CLI, a stock host; a skipped test fails the run",
    "not long",
    (50, 75),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
)
LONG = Level(
    "test --long",
    "all that CI runs, whole clouds on the stock host, and other slow tests; a skipped test fails the run",
    "",
    (480, 510),
    builds=_BUILDS,
    compiles=_EVERYTHING,
    complete=True,
)
