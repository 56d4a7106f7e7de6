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
from halab.fault.explore import playing
from halab.fault.explore.changes import Change, stack_keys
from halab.fault.explore.plan import Plan, planned
from halab.fault.explore.schedule import Step
from halab.fault.explore.trial import Attempt, Trial, TrialVerdict, judged
from halab.fault.history import Kind, NotReachedError
from halab.fault.scenario import Scenario, prepare
from halab.screen.progress import Reporter
from halab.screen.text import counted
from halab.stack.record import known_record


def control_name(stack: str) -> str:
    """The stack name of that stack's control cloud. A digest keeps apart the stacks whose names begin alike."""
    return f"{stack[:15].rstrip('-')}-control-{hashlib.sha256(stack.encode()).hexdigest()[:6]}"


class Laboratory:
    """Runs trials, and restores or builds the cloud that each of them needs."""

    def __init__(self, cloud: Cloud, changes: Sequence[Change], seed: int, outage: int, reporter: Reporter) -> None:
        """`changes` are all of the user's. `outage` is the seconds of service that one fault may cost a probe."""
        self._users_cloud = cloud
        self._changes = changes
        self._seed = seed
        self._outage = outage
        self._reporter = reporter
        #: The cloud that is up, if any.
        self._current: Cloud | None = None
        #: The keys of the changes that it has, or None if it is the user's cloud.
        self._only: tuple[str, ...] | None = None
        #: Whether it has had no fault since it was restored or built.
        self._is_unused = False
        #: Whether its last trial has left no damage, so that the next may use it too.
        self._is_sound = False

    def run(self, attempt: Attempt) -> Trial:
        """Run one trial. Raises HalabError if the user's cloud cannot be restored."""
        began = time.monotonic()
        try:
            cloud = self._provide(attempt)
        except HalabError as error:
            is_users_cloud = attempt.only is None
            # A control with some of the changes may be invalid. If the one without any is refused, all would be.
            refuses_every_control = isinstance(error, RefusedError) and attempt.only == ()
            if is_users_cloud or refuses_every_control:
                raise
            trial = Trial(attempt, TrialVerdict.UNKNOWN, remark=f"the control did not come up: {_first_line(error)}")
        else:
            failed_before = _failed_checks(cloud) if attempt.restored else ()
            trial = replace(self._play(cloud, attempt), failed_before=failed_before)
        return replace(trial, seconds=round(time.monotonic() - began, 1))

    def restore(self) -> None:
        """Leave the user's cloud as its golden snapshot has it, and no control."""
        self.remove_control()
        self._reporter.say("      restoring the golden snapshot")
        self._users_cloud.restore()
        self._use(self._users_cloud, only=None)

    def tidy(self) -> None:
        """Leave the user's cloud up and healthy."""
        if self._current is not self._users_cloud or not self._is_healthy(self._users_cloud):
            self.restore()

    def remove_control(self) -> None:
        """Take the control cloud down if there is one, even if a search that was killed has left it."""
        workspace = self._users_cloud.workspace
        name = control_name(workspace.stack)
        if self._current and self._current is not self._users_cloud:
            self._current.close()
            self._current = None
        if known_record(workspace.state, name):
            Cloud(workspace.deployed(workspace.project, name, workspace.state)).down()

    def _use(self, new_cloud: Cloud, only: tuple[str, ...] | None) -> None:
        self._current = new_cloud
        self._only = only
        self._is_unused = True
        self._is_sound = True

    def _provide(self, attempt: Attempt) -> Cloud:
        """A healthy cloud for the attempt: the one that is up if it will do, or else a restored or a new one."""
        has_its_changes = self._only == attempt.only
        is_fresh_enough = self._is_unused or not attempt.restored
        if self._current and has_its_changes and is_fresh_enough and self._is_healthy(self._current):
            return self._current
        if attempt.only is None:
            self.restore()
            return self._users_cloud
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
        if self._current is self._users_cloud:
            self._current = None
            self._users_cloud.down()
        workspace = self._users_cloud.workspace
        control = Cloud.up(
            workspace.stack,
            name=control_name(workspace.stack),
            set=stack_keys(change for change in self._changes if change.key in only),
            project=workspace.project,
            state=workspace.state,
            keep=True,
            verify=False,
            fence_proof=False,
            golden=False,
        )
        self._use(control, only)
        control.wait_healthy()
        return control

    def _play(self, cloud: Cloud, attempt: Attempt) -> Trial:
        # The user's timers set the limits on a control too, or its trials would be stricter.
        plan = planned(attempt.schedule, self._users_cloud.workspace.topology, cloud.connection.kind, self._outage)
        self._is_unused = False
        self._is_sound = False
        with ExitStack() as held:
            try:
                victims = playing.prepare(cloud, plan)
                instance = held.enter_context(playing.canary(cloud, plan))
            except HalabError as error:
                return Trial(attempt, TrialVerdict.UNKNOWN, remark=_first_line(error))
            scenario = playing.scenario(cloud, victims, self._seed, instance)
            return self._judge(attempt, plan, scenario, victims)

    def _judge(self, attempt: Attempt, plan: Plan, run: Scenario, victims: dict[Step, list[Node]]) -> Trial:
        try:
            report = playing.play(run, plan, victims)
        except NotReachedError as error:
            # Its earlier steps have passed by themselves, and the next trial begins with a health check.
            self._is_sound = True
            trial = Trial(attempt, TrialVerdict.NOT_REACHED, remark=error.missed)
        except HalabError as error:
            # A later step fails if an earlier one has removed its victim.
            is_later_step = run.path.exists() and len(run.history.of(Kind.INJECT)) > 1
            verdict = TrialVerdict.NOT_REACHED if is_later_step else TrialVerdict.UNKNOWN
            trial = Trial(attempt, verdict, remark=_first_line(error))
        else:
            trial = judged(attempt, run.history, report)
            self._is_sound = all(map(trial.is_outage, trial.failed))
        if self._is_sound:
            standard.clear_failures(run.cloud)
        return replace(trial, history=str(run.path))


def _failed_checks(cloud: Cloud) -> tuple[str, ...]:
    """The checks that fail without any fault. A restore restarts the services, which can show a weakness too."""
    return tuple(verdict.name for verdict in standard.verified(cloud) if verdict.state == "fail")


def _first_line(error: HalabError) -> str:
    return str(error).partition("\n")[0]
