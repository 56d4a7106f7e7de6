"""The clouds on which trials run: the user's, and a control that has only some of the user's changes.

One of them is up at a time. The control has a name of its own, so that a killed search never leaves the user's stack
with other settings than its file's.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace

from halab import debug
from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.errors import HalabError, RefusedError
from halab.fault import standard
from halab.fault.explore import changes, playing, trial
from halab.fault.explore.changes import Change
from halab.fault.explore.plan import Plan, planned
from halab.fault.explore.schedule import Step
from halab.fault.explore.trial import Attempt, Outcome, Trial
from halab.fault.history import Kind, NotReachedError
from halab.fault.scenario import Scenario, prepare
from halab.screen.progress import Reporter
from halab.screen.text import counted
from halab.stack.record import known_record


def control_name(stack: str) -> str:
    return f"{stack[:15].rstrip('-')}-control-{hashlib.sha256(stack.encode()).hexdigest()[:6]}"


class Laboratory:
    """`outage`: the seconds of service that one fault may cost a probe. `reporter` is told of each new cloud."""

    def __init__(self, cloud: Cloud, given: Sequence[Change], seed: int, outage: int, reporter: Reporter) -> None:
        self._own, self._changes, self._seed, self._outage, self._reporter = cloud, given, seed, outage, reporter
        self._cloud: Cloud | None = None
        self._only: tuple[str, ...] | None = None
        self._is_unused = self._is_sound = False

    def run(self, attempt: Attempt) -> Trial:
        """Raises HalabError if the user's cloud cannot be restored."""
        began = time.monotonic()
        try:
            cloud = self._provide(attempt)
        except HalabError as error:
            if attempt.only is None or (isinstance(error, RefusedError) and not attempt.only):
                raise
            outcome = Trial(attempt, Outcome.UNKNOWN, remark=f"the control did not come up: {_line(error)}")
        else:
            failed_before = _failed_checks(cloud) if attempt.restored else ()
            outcome = replace(self._play(cloud, attempt), failed_before=failed_before)
        return replace(outcome, seconds=round(time.monotonic() - began, 1))

    def restore(self) -> None:
        """Leave the user's cloud as its golden snapshot has it, and no control."""
        self.remove_control()
        self._reporter.say("      restoring the golden snapshot")
        self._own.restore()
        self._cloud, self._only, self._is_unused, self._is_sound = self._own, None, True, True

    def tidy(self) -> None:
        """Leave the user's cloud up and healthy."""
        if self._cloud is not self._own or not self._is_healthy(self._own):
            self.restore()

    def remove_control(self) -> None:
        """Also one that a killed search has left."""
        workspace, name = self._own.workspace, control_name(self._own.name)
        if self._cloud and self._cloud is not self._own:
            self._cloud.close()
            self._cloud = None
        if known_record(workspace.state, name):
            Cloud(workspace.deployed(workspace.project, name, workspace.state)).down()

    def _provide(self, attempt: Attempt) -> Cloud:
        cloud = self._cloud
        fits = self._only == attempt.only and (self._is_unused or not attempt.restored)
        if cloud and fits and self._is_healthy(cloud):
            return cloud
        if attempt.only is None:
            self.restore()
            return self._own
        return self._build_control(attempt.only)

    def _is_healthy(self, cloud: Cloud) -> bool:
        if self._is_sound:
            with debug.ignoring(HalabError):
                prepare(cloud)
                return True
        return False

    def _build_control(self, only: tuple[str, ...]) -> Cloud:
        self._reporter.say(f"      building a cloud with {counted(len(only), 'key')} of your {len(self._changes)}")
        self.remove_control()
        if self._cloud is self._own:
            self._cloud = None
            self._own.down()
        workspace = self._own.workspace
        control = Cloud.up(
            workspace.stack,
            name=control_name(workspace.stack),
            set=changes.stack_keys(change for change in self._changes if change.key in only),
            project=workspace.project,
            state=workspace.state,
            keep=True,
            verify=False,
            fence_proof=False,
            golden=False,
        )
        self._cloud, self._only, self._is_unused, self._is_sound = control, only, True, True
        control.wait_healthy()
        return control

    def _play(self, cloud: Cloud, attempt: Attempt) -> Trial:
        # The user's timers set the limits on a control too, or its trials would be stricter.
        plan = planned(attempt.schedule, self._own.workspace.topology, cloud.connection.kind, self._outage)
        self._is_unused = self._is_sound = False
        with ExitStack() as held:
            try:
                victims = playing.prepare(cloud, plan)
                instance = held.enter_context(playing.canary(cloud, plan))
            except HalabError as error:
                return Trial(attempt, Outcome.UNKNOWN, remark=_line(error))
            return self._judge(attempt, plan, playing.scenario(cloud, victims, self._seed, instance), victims)

    def _judge(self, attempt: Attempt, plan: Plan, run: Scenario, victims: dict[Step, list[Node]]) -> Trial:
        try:
            report = playing.play(run, plan, victims)
        except HalabError as error:
            # A later step fails if an earlier one has removed its victim.
            is_later_step = run.path.exists() and len(run.history.of(Kind.INJECT)) > 1
            missed = isinstance(error, NotReachedError) or is_later_step
            # Its earlier steps have passed by themselves, and the next trial begins with a health check.
            self._is_sound = isinstance(error, NotReachedError)
            outcome = Trial(attempt, Outcome.NOT_REACHED if missed else Outcome.UNKNOWN, remark=_line(error))
        else:
            outcome = trial.judged(attempt, run.history, report)
            self._is_sound = all(map(outcome.is_outage, outcome.failed))
        if self._is_sound:
            standard.clear_failures(run.cloud)
        return replace(outcome, history=str(run.path))


def _failed_checks(cloud: Cloud) -> tuple[str, ...]:
    """A restore starts the services anew, which can be enough for a weakness to show."""
    return tuple(verdict.name for verdict in standard.verified(cloud) if verdict.state == "fail")


def _line(error: HalabError) -> str:
    return str(error).partition("\n")[0].removeprefix("not reached: ").partition("; see ")[0]
