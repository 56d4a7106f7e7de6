"""The options of an `up`."""

from dataclasses import dataclass

from halab import engines
from halab.errors import RefusedError


@dataclass(frozen=True, slots=True)
class UpOptions:
    """The options of `halab up`, and three that `halab replace` sets.

    `replace` names resources that are replaced even if unchanged. `only` limits the run to the resources that it names.
    With `discard_data`, a compute is rebuilt even if some of its servers cannot move.
    """

    engine: engines.Asked = "auto"
    until: tuple[str, ...] = ()
    verify: bool = True
    fence_proof: bool = True
    doctor: bool = True
    install: bool = True
    refresh: bool = False
    repair: bool = False
    verbose: bool = False
    parallel: int = engines.PARALLEL
    overcommit: bool = False
    at_once: bool = False
    golden: bool = True
    fresh: bool = False
    replace: tuple[str, ...] = ()
    only: tuple[str, ...] = ()
    discard_data: bool = False

    def __post_init__(self) -> None:
        if self.engine not in ("auto", "cli", "embedded"):
            raise RefusedError(f"engine: {self.engine!r}: auto, cli or embedded is needed")
        if self.parallel < 1:
            raise RefusedError(f"parallel: {self.parallel}: at least 1 is needed")
        if self.repair and self.until:
            raise RefusedError("--repair: not with --until: a repair needs every step of the stack")
