"""The search of `fault explore`, on a cloud whose weaknesses are a function of the schedule and the settings."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from itertools import cycle, islice
from pathlib import Path
from unittest.mock import Mock

import pytest

from halab import RefusedError
from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology, derive
from halab.components.variant import load
from halab.components.variant.own import Settings
from halab.components.variant.timers import Profile, Timers
from halab.errors import NewerError
from halab.fault import standard
from halab.fault.explain import patterns
from halab.fault.explore import changes, journal, telling
from halab.fault.explore.examining import Stage
from halab.fault.explore.journal import Journal
from halab.fault.explore.plan import planned
from halab.fault.explore.results import REPORT, Results
from halab.fault.explore.schedule import MOST_STEPS, NEED_ROOT, NODE, Harm, Role, Schedule, Step, described
from halab.fault.explore.search import Search
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, TimeUpError, Trial, TrialVerdict, judged
from halab.fault.history import Event, History, Kind, Logs, NodeEvent, Operation, Track
from halab.fault.measure import pressure
from halab.fault.verdict import Concern, Report, Verdict
from halab.status.limits import limits
from tests.pure.support.stacks import PROJECT, STACKS

LOST, SLOW = "galera: no member lacks an acknowledged write", "login: its clients are served"
LOST_UPDATE = "galera: no member has lost an update"
CONCERNS = {
    LOST: Concern.DATABASE,
    LOST_UPDATE: Concern.DATABASE,
    SLOW: Concern.LOST_SERVICE,
    standard.ONE_OWNER: Concern.VIP_OWNERS,
}
KILL_ALL = Step("database", Harm.KILL, Role.ALL)
KILL_WRITER = Step("database", Harm.KILL, Role.WRITER)
FLUSH = "settings.galera.mariadbd.innodb_flush_log_at_trx_commit"
PLANTED = {"galera": {"mariadbd": {"innodb_flush_log_at_trx_commit": 0}}}
#: Gives the checks that fail, from the schedule and the keys in force.
Weakness = Callable[[Schedule, set[str]], list[str]]


def topology_with(settings: Mapping[str, object], stack: str = "collapsed") -> Topology:
    return derive(replace(load(PROJECT, stack), settings=Settings().read(settings)))


@dataclass
class Imagined:
    """Takes the place of the laboratory, for at most `budget` trials."""

    topology: Topology
    weakness: Weakness
    budget: int = 60
    trials: list[Trial] = field(default_factory=list)

    def __call__(self, attempt: Attempt) -> Trial:
        if len(self.trials) == self.budget:
            raise TimeUpError
        every = {change.key for change in changes.of(self.topology.stack)}
        failed = self.weakness(attempt.schedule, every if attempt.only is None else set(attempt.only))
        moments = (("galera-joiner", False),) if attempt.schedule[-1].part == "database" else ()
        outcome = TrialVerdict.FAIL if failed else TrialVerdict.PASS
        evidence = dict.fromkeys(failed, "evidence")
        concerns = {check: CONCERNS[check] for check in failed}
        self.trials.append(Trial(attempt, outcome, evidence, moments=moments, seconds=60, concerns=concerns))
        return self.trials[-1]


def explored(cloud: Imagined, seed: int = 0, run: Callable[[Attempt], Trial] | None = None) -> Search:
    given = changes.of(cloud.topology.stack)
    agenda = Agenda(cloud.topology, {part for change in given for part in change.parts}, seed)
    search = Search(agenda, given, limits(cloud.topology))
    with pytest.raises(TimeUpError):
        search.run(run or cloud)
    return search


def loses_rows(schedule: Schedule, keys: set[str]) -> list[str]:
    return [LOST] if KILL_ALL in schedule and FLUSH in keys else []


def order(topology: Topology, changed: set[str], seed: int, **options: bool) -> list[Schedule]:
    return list(iter(Agenda(topology, changed, seed, **options).take, None))


def test_a_seed_fixes_the_order_and_another_seed_has_the_same_schedules_in_another(collapsed: Topology) -> None:
    first, other = order(collapsed, set(), 1), order(collapsed, set(), 2)
    assert first == order(collapsed, set(), 1)
    assert first != other
    assert len(first) == len(set(first))
    assert set(first) == set(other)


@pytest.mark.parametrize(
    ("settings", "part"),
    [
        ({"galera": {"mariadbd": {"anything": 1}}}, "database"),
        ({"haproxy": {"listen galera": {"retries": 1}}}, "database"),
        ({"keystone": {"database": {"anything": 1}}}, "database"),
        ({"rabbitmq": {"anything": 1}}, "queue"),
        ({"openstack": {"oslo_messaging_rabbit": {"anything": 1}}}, "queue"),
        ({"glance": {"keystone_authtoken": {"anything": 1}}}, "cache"),
        ({"keystone": {"token": {"cache_time": 1}}}, "cache"),
        ({"keystone": {"DEFAULT": {"anything": 1}}}, "api"),
    ],
)
def test_the_faults_of_a_changed_service_come_first(settings: dict[str, object], part: str) -> None:
    topology = topology_with(settings)
    (change,) = changes.of(topology.stack)
    for seed in range(5):
        assert {schedule[0].part for schedule in order(topology, set(change.parts), seed)[:4]} == {part}


def test_without_root_no_schedule_needs_the_host_s_bridges(collapsed: Topology) -> None:
    assert not [step for (step,) in order(collapsed, set(), 0, root=False) if step.harm in NEED_ROOT]


def test_longer_schedules_strike_only_at_events_that_were_seen_and_have_three_faults_at_most() -> None:
    search = explored(Imagined(topology_with(PLANTED), lambda schedule, keys: [], budget=150))
    schedules = [trial.attempt.schedule for trial in search.tried]
    assert max(map(len, schedules)) == MOST_STEPS
    assert {step.event for schedule in schedules for step in schedule[1:]} == {"galera-joiner"}


def test_without_a_finding_it_says_what_it_tried_and_what_is_left_and_never_that_the_cloud_is_safe() -> None:
    cloud = Imagined(topology_with({}), lambda schedule, keys: [], budget=10)
    search = explored(cloud)
    summary = telling.summary(search, cloud.trials)
    assert summary.startswith("no finding in 10 schedules (10 pass) after 10 min 00 s; ")
    assert summary.endswith("more are listed and untried")
    assert len(list(telling.tried_lines(search))) == 10


def test_the_report_says_where_an_imported_stack_differs_from_its_cloud(tmp_path: Path) -> None:
    search = explored(Imagined(topology_with({}), lambda *_: []))
    Results(tmp_path, "mine", 0, Mock(), differs=("corosync: you have several links",)).write(search, ())
    report = (tmp_path / REPORT).read_text()
    assert "Differs from your cloud, so the search says nothing about these:\n  corosync: you have several" in report


def test_a_failure_is_replayed_on_restored_clouds_and_its_setting_is_named() -> None:
    search = explored(Imagined(topology_with(PLANTED), loses_rows))
    (finding,) = search.findings
    assert (finding.schedule, finding.stage) == ((KILL_ALL,), Stage.DONE)
    assert all(trial.attempt.restored for trial in finding.replays)
    assert telling.rate(finding) == "It failed in 3 of 3 replays on a restored cloud."
    assert telling.cause(finding, search.changes) == (
        f"At fault: {FLUSH} = 0. Without your settings and timers it failed in 0 of 2 trials."
    )


@pytest.mark.parametrize("seed", range(5))
def test_one_setting_among_twenty_harmless_ones_is_named(seed: int) -> None:
    names = [f"{letter}_harmless" for letter in random.Random(seed).sample("abcdefghjklmnopqrstuvwxyz", 20)]
    settings = {
        "galera": {"mariadbd": {**dict.fromkeys(names[:7], 1), **PLANTED["galera"]["mariadbd"]}},
        "rabbitmq": dict.fromkeys(names[7:13], 1),
        "keystone": {"cache": dict.fromkeys(names[13:], 1)},
    }
    cloud = Imagined(topology_with(settings), loses_rows)
    (finding,) = explored(cloud, seed).findings
    assert [change.key for change in finding.culprits] == [FLUSH]
    assert len({trial.attempt.only for trial in cloud.trials}) <= 9


def test_two_settings_that_fail_only_together_are_named_together() -> None:
    topology = topology_with({"galera": {"mariadbd": {"first": 1, "second": 1}}, "rabbitmq": {"heartbeat": 1}})
    both = {"settings.galera.mariadbd.first", "settings.galera.mariadbd.second"}
    search = explored(Imagined(topology, lambda schedule, keys: [LOST] * (KILL_ALL in schedule and both <= keys)))
    (finding,) = search.findings
    assert {change.key for change in finding.culprits} == both
    assert telling.cause(finding, search.changes).startswith("At fault together")


def test_a_weakness_of_the_stack_itself_is_not_blamed_on_a_setting() -> None:
    search = explored(Imagined(topology_with(PLANTED), lambda schedule, keys: [LOST] * (KILL_ALL in schedule)))
    (finding,) = search.findings
    assert finding.culprits == ()
    assert telling.cause(finding, search.changes).endswith("1 of 1 trial, so they are not needed for it.")


def test_no_setting_is_blamed_if_the_control_gave_no_verdict() -> None:
    cloud = Imagined(topology_with(PLANTED), loses_rows)

    def run(attempt: Attempt) -> Trial:
        return cloud(attempt) if attempt.only is None else Trial(attempt, TrialVerdict.UNKNOWN)

    (finding,) = explored(cloud, run=run).findings
    assert finding.culprits == ()


def test_a_schedule_is_reduced_to_the_step_that_matters_and_loses_a_needless_event() -> None:
    reset = Step(NODE, Harm.RESET, Role.BYSTANDER)

    def weakness(schedule: Schedule, keys: set[str]) -> list[str]:
        is_hit = any(step.harm is Harm.RESET and step.role in (Role.REPORTER, Role.BYSTANDER) for step in schedule)
        return [LOST] * is_hit

    (finding,) = explored(Imagined(topology_with(PLANTED), weakness, budget=120)).findings
    assert finding.schedule == (reset,)
    assert [trial.attempt.schedule for trial in finding.replays] == [(reset,)] * 3


def test_a_schedule_keeps_the_event_that_it_needs() -> None:
    def weakness(schedule: Schedule, keys: set[str]) -> list[str]:
        return [LOST] * any(step.event and step.harm is Harm.KILL for step in schedule)

    (finding,) = explored(Imagined(topology_with(PLANTED), weakness)).findings
    assert [step.event for step in finding.schedule] == ["", "galera-joiner"]


def test_a_failure_that_does_not_recur_is_listed_and_is_no_finding() -> None:
    outcomes = iter([[LOST]])
    search = explored(Imagined(topology_with({}), lambda schedule, keys: next(outcomes, [])))
    assert search.findings == []
    assert next(telling.other_lines(search)).startswith("not confirmed, since it did not recur in 3 replays: ")


def test_a_failure_recurs_also_if_another_check_of_the_same_service_shows_it() -> None:
    checks = cycle([LOST, *[LOST_UPDATE] * 3])
    search = explored(Imagined(topology_with({}), lambda steps, _: [next(checks)] if steps == (KILL_ALL,) else []))
    assert telling.rate(search.findings[0]) == "It failed in 3 of 3 replays on a restored cloud."


def test_equal_failures_are_one_finding_and_a_worse_one_is_another() -> None:
    def weakness(schedule: Schedule, keys: set[str]) -> list[str]:
        is_slow = schedule[0].part == "database"
        return [SLOW] * is_slow + [LOST] * (schedule[0] == Step("database", Harm.HANG, Role.ALL))

    slow, lossy = explored(Imagined(topology_with(PLANTED), weakness, budget=45)).findings
    assert (slow.symptoms, lossy.symptoms) == ({"lost service"}, {"galera"})
    assert len(slow.also) >= 5


def test_failures_of_other_services_are_merged_if_the_same_setting_is_at_fault() -> None:
    def weakness(schedule: Schedule, keys: set[str]) -> list[str]:
        return [SLOW] * (FLUSH in keys and schedule[0].harm is Harm.HANG and schedule[0].part in ("database", "cache"))

    (finding,) = explored(Imagined(topology_with(PLANTED), weakness, budget=120)).findings
    assert "cache" in {schedule[0].part for schedule in finding.also}


@pytest.mark.parametrize(
    ("stack", "failed", "is_known"),
    [
        ("keepalived", [standard.ONE_OWNER, SLOW], True),
        ("keepalived", [standard.ONE_OWNER, LOST], False),
        ("collapsed", [standard.ONE_OWNER], False),
    ],
)
def test_an_architecture_s_known_limitation_is_named_and_hides_nothing_worse(
    stack: str, failed: list[str], is_known: bool
) -> None:
    search = explored(Imagined(topology_with({}, stack), lambda steps, _: failed * (steps[0].harm is Harm.PARTITION)))
    assert [limit.name for limit in search.known] == ["VRRP partition"] * is_known
    assert bool(search.findings) is not is_known


@pytest.mark.parametrize("interrupted_after", [1, 3, 5, 6, 8])
def test_an_interrupted_search_goes_on_where_it_was_and_repeats_no_trial(
    tmp_path: Path, interrupted_after: int
) -> None:
    def sitting(budget: int) -> tuple[Search, list[Trial]]:
        cloud, stored = Imagined(topology_with(PLANTED), loses_rows, budget), Journal(tmp_path / "trials")

        def run(attempt: Attempt) -> Trial:
            if (trial := stored.recall(attempt)) is None:
                stored.add(trial := cloud(attempt))
            return trial

        return explored(cloud, run=run), stored.trials

    sitting(interrupted_after)
    resumed, trials = sitting(20 - interrupted_after)
    whole = Imagined(topology_with(PLANTED), loses_rows, 20)
    assert resumed.examined == explored(whole).examined
    assert trials == whole.trials


def test_a_finding_says_what_was_still_to_do_when_the_time_ran_out() -> None:
    searches = (explored(Imagined(topology_with(PLANTED), loses_rows, budget)) for budget in range(1, 12))
    unfinished = [search for search in searches if search.findings and search.findings[0].stage is not Stage.DONE]
    assert unfinished
    for search in unfinished:
        lines = list(telling.finding_lines(search.findings[0], search.changes))
        assert any(line.startswith("The search ended early") for line in lines)
        assert any("At fault" in line for line in lines) == bool(search.findings[0].controls)


def test_a_stored_exploration_of_version_1_is_read() -> None:
    trials = journal.read(Path(__file__).with_name("fixtures") / "exploration-1.trials")
    assert {trial.outcome for trial in trials} >= {TrialVerdict.PASS, TrialVerdict.FAIL}
    assert {trial.attempt.only for trial in trials} == {None, ()}
    assert all(described(trial.attempt.schedule) for trial in trials)


def test_the_failed_checks_of_version_1_get_the_concerns_that_they_have_today() -> None:
    trials = journal.read(Path(__file__).with_name("fixtures") / "exploration-1.trials")
    concerns = {check: trial.concern(check) for trial in trials for check in trial.failed}
    assert concerns == dict.fromkeys((LOST, LOST_UPDATE, "galera: no read is stale"), Concern.DATABASE)


@pytest.mark.parametrize(("text", "error"), [('{"version": 3}\n', NewerError), ("", RefusedError), ("[", RefusedError)])
def test_a_newer_or_damaged_journal_is_refused(tmp_path: Path, text: str, error: type[Exception]) -> None:
    (tmp_path / "trials").write_text(text)
    with pytest.raises(error):
        Journal(tmp_path / "trials")


def test_a_control_has_only_the_kept_settings_and_timers() -> None:
    stack = replace(
        topology_with(PLANTED | {"rabbitmq": {"a.b": 1}}).stack, timers=Timers(Profile.UPSTREAM, token=5000)
    )
    given = changes.of(stack)
    assert [change.key for change in given] == [FLUSH, "settings.rabbitmq.a.b", "timers.profile", "timers.token"]
    assert changes.stack_keys(islice(given, 1, 3)) == {
        "settings": {"rabbitmq": {"a.b": 1}},
        "timers": {"profile": "upstream"},
    }


@pytest.mark.parametrize(
    ("stack", "schedule", "outage", "operator"),
    [
        ("collapsed", (KILL_WRITER,), 15, False),
        ("collapsed", (KILL_WRITER, KILL_WRITER), 30, False),
        ("collapsed", (KILL_WRITER, Step(NODE, Harm.RESET, Role.REPORTER, "galera-donor")), None, False),
        ("collapsed", (KILL_ALL,), None, False),
        ("keepalived", (KILL_ALL,), None, True),
        ("trial", (KILL_WRITER,), None, False),
    ],
)
def test_service_is_expected_only_while_a_majority_surely_survives(
    stack: str, schedule: Schedule, outage: int | None, operator: bool
) -> None:
    plan = planned(schedule, topology_with({}, stack), NodeKind.CONTAINERS, 15)
    assert (plan.outage, plan.operator) == (outage, operator)


@pytest.mark.parametrize("stack", STACKS)
def test_every_architecture_has_faults_for_its_database_its_queue_and_its_nodes(stack: str) -> None:
    assert {step.part for (step,) in order(topology_with({}, stack), set(), 0)} >= {"database", "queue", NODE}


def history_of(*kinds: Kind, saturated: bool = False) -> History:
    events = (Event(1, Kind.INJECT, "a fault"), Event(5, Kind.UNDO, ""), *(Event(6, kind, "why") for kind in kinds))
    samples = tuple(Operation(n, n, n + 1, value=float(saturated)) for n in range(30))
    tracks = {"login": Track("login", (Operation(1, 0, 0.1),)), pressure.TRACK: Track("", samples, probe=False)}
    logged = (NodeEvent(2, "a", "galera-suspected", ""), NodeEvent(9, "a", "galera-joiner", ""))
    return History(tracks, events, Logs(logged))


@pytest.mark.parametrize(
    ("history", "verdict", "outcome"),
    [
        (history_of(), Verdict(True, "", LOST), TrialVerdict.PASS),
        (history_of(), Verdict(None, "", LOST), TrialVerdict.UNKNOWN),
        (history_of(), Verdict(False, "", SLOW, Concern.LOST_SERVICE), TrialVerdict.FAIL),
        (history_of(Kind.MISSED), Verdict(True, "", LOST), TrialVerdict.NOT_REACHED),
        (history_of(saturated=True), Verdict(False, "", "any name", Concern.LOST_SERVICE), TrialVerdict.UNKNOWN),
        (history_of(saturated=True), Verdict(False, "", SLOW), TrialVerdict.FAIL),
        (history_of(saturated=True), Verdict(False, "", LOST), TrialVerdict.FAIL),
    ],
)
def test_a_trial_passes_only_if_it_reached_its_moment_and_a_starved_host_excuses_only_lost_service(
    history: History, verdict: Verdict, outcome: TrialVerdict
) -> None:
    trial = judged(Attempt((KILL_WRITER,)), history, Report((verdict,)))
    assert trial.outcome is outcome
    assert trial.moments == (("galera-joiner", False), ("galera-suspected", True)) * (outcome is TrialVerdict.PASS)


def test_the_course_of_a_failure_names_an_operation_that_pacemaker_keeps_failing_once() -> None:
    line = "notice: Result of start operation for galera on a: Error occurred (Unable to detect last known write)"
    pattern, subject = patterns.recognise("pacemaker-controld", line)
    history = replace(history_of(), logs=Logs(tuple(NodeEvent(at, "a", pattern.kind, line, subject) for at in (7, 9))))
    trial = judged(Attempt((KILL_WRITER,)), history, Report((Verdict(False, "", LOST),)))
    assert [told for told in trial.course if line in told] == [f"{7 - history.injected:5.1f} s  {line}"]


@pytest.mark.parametrize(("broken", "replays"), [(LOST, 3), ("galera: the services use one writer", 0)])
def test_a_finding_says_if_its_check_had_failed_on_the_restored_cloud_before_any_fault(
    broken: str, replays: int, tmp_path: Path
) -> None:
    cloud = Imagined(topology_with(PLANTED), loses_rows)
    stored = Journal(tmp_path / "trials")

    def run(attempt: Attempt) -> Trial:
        stored.add(replace(cloud(attempt), failed_before=(broken,) if attempt.restored else ()))
        return stored.trials[-1]

    (finding,) = explored(cloud, run=run).findings
    assert telling.finding_document(finding)["failed_before"] == replays
    assert ("had failed before the first fault in 3 replays" in telling.rate(finding)) is bool(replays)
    assert journal.read(stored.path) == stored.trials
