"""What the user asks of an up."""

from dataclasses import dataclass

from halab.stack import engines


@dataclass(frozen=True, slots=True)
class UpOptions:
    engine: engines.Asked = "auto"
    until: tuple[str, ...] = ()
    verify: bool = True
    fence_proof: bool = True
    doctor: bool = True
    install: bool = True
    refresh: bool = False
    repair: bool = False
    every_step: bool = False
    verbose: bool = False
    json: bool = False
    parallel: int = engines.PARALLEL
    overcommit: bool = False
    at_once: bool = False
    golden: bool = True
    fresh: bool = False
    replace: tuple[str, ...] = ()
    only: tuple[str, ...] = ()
