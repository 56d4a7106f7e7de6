"""The steps of an upgrade, run by bash with the node's programs faked."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from halab.components.plan import plan
from tests.pure.support.releases import upgraded

STEPS = plan(upgraded("instances")).by_name
SWITCH, EXPAND = "upgrade-keystone.api@controller-1", "upgrade-expand.keystone@controller-1"
#: The file `build` has the build that the units would start with, and `events` what has happened.
FAKES = """
exec 3>&1 4>&2 >/dev/null
HALAB_DIR=$PWD OWN=$PWD DRAINING=$PWD/draining START_TIMEOUT=0 PATIENCE=0 LAST_REQUESTS=0
event() { echo "$*" >>events; }
drained() { compgen -G "$DRAINING.*" >/dev/null && echo drained || echo serving; }
build_of() { cat build 2>/dev/null || :; }
use_build() { printf %s "$1" >build; }
state() { echo ActiveState=active; }
systemctl() {
    case $1 in
        show) state ;;
        stop) event "stop $(drained)" ;;
        start) event "start $(build_of)" ;;
        is-active) for _ in "${@:2}"; do echo active; done ;;
    esac
}
take_turn() { :; }; reload_units() { :; }; token() { :; }; sleep() { :; }; ss() { :; }; database() { :; }
curl() { [[ $* != *@-* ]] || cat; }
journalctl() { echo 'ImportError: why'; }
"""
BUILD = STEPS[SWITCH].env["BUILD"]
TRACEBACK = """File "/x/keystone/common/sql/migrations/versions/2026.1/expand/742c_indexes.py", line 3, in upgrade
oslo_db.exception.DBError: Duplicate key name"""


def run(folder: Path, step: str, fakes: str = "") -> subprocess.CompletedProcess[str]:
    script = STEPS[step].script().replace('run_action "$@"', f"{FAKES}{fakes}\n{STEPS[step].action}")
    return subprocess.run(["bash", "-s"], input=script, cwd=folder, capture_output=True, text=True)


def events(folder: Path) -> list[str]:
    file = folder / "events"
    return [line.strip() for line in file.read_text().splitlines()] if file.exists() else []


def test_an_api_is_drained_before_it_stops_and_restarts_only_once(tmp_path: Path) -> None:
    for _ in range(2):
        done = run(tmp_path, SWITCH)
        assert done.returncode == 0, done.stderr
    assert events(tmp_path) == ["stop drained", f"start {BUILD}"]
    assert list(tmp_path.glob("draining*")) == []


def test_an_api_does_not_stop_while_a_peer_is_away(tmp_path: Path) -> None:
    done = run(tmp_path, SWITCH, "curl() { false; }")
    assert (done.returncode, events(tmp_path)) == (1, [])
    assert "keystone on the other nodes, before this one restarts" in done.stderr


def test_a_request_that_does_not_end_is_cut_off_with_a_note(tmp_path: Path) -> None:
    done = run(tmp_path, SWITCH, "ss() { echo connection; }")
    assert done.returncode == 0
    assert "note: keystone on" in done.stderr


@pytest.mark.parametrize(
    ("fake", "seen"),
    [
        ("state() { [ -s build ] && echo NRestarts=1 || echo ActiveState=active; }", "did not start: ImportError: why"),
        ("token() { [ ! -s build ]; }", "waited 0 s for an answer of keystone"),
    ],
)
def test_an_api_that_fails_with_the_new_build_serves_with_the_old_again(tmp_path: Path, fake: str, seen: str) -> None:
    done = run(tmp_path, SWITCH, fake)
    assert (done.returncode, events(tmp_path)[1:]) == (1, [f"start {BUILD}", "stop drained", "start"])
    assert seen in done.stderr
    assert "runs the packages of Debian again" in done.stderr
    assert list(tmp_path.glob("draining*")) == []


def test_a_cinder_volume_that_waits_for_its_turn_is_switched_but_not_started(tmp_path: Path) -> None:
    done = run(tmp_path, "upgrade-cinder.volume@controller-2", "crm_attribute() { false; }; stopped_here() { :; }")
    assert (done.returncode, events(tmp_path), (tmp_path / "build").read_text()) == (0, [], BUILD)


def test_a_failed_migration_is_named_and_not_repeated(tmp_path: Path) -> None:
    done = run(tmp_path, EXPAND, f"as_user() {{ event migrate; echo '{TRACEBACK}'; false; }}")
    assert (done.returncode, events(tmp_path)) == (1, ["migrate"])
    assert "in the migration 742c_indexes.py: oslo_db.exception.DBError: Duplicate key name" in done.stderr


def test_a_command_is_repeated_after_a_lost_database_but_not_after_its_success(tmp_path: Path) -> None:
    fake = "as_user() { event migrate; echo DBConnectionError; (($(wc -l <events) > 1)); }"
    assert [run(tmp_path, EXPAND, fake).returncode for _ in range(2)] == [0, 0]
    assert events(tmp_path) == ["migrate", "migrate"]


@pytest.mark.parametrize(
    ("output", "code", "passes"),
    [("Upgrade Check Results", 1, True), ("Upgrade Check Results", 2, False), ("ImportError: x", 1, False)],
)
def test_an_upgrade_check_may_warn_but_not_fail_or_crash(tmp_path: Path, output: str, code: int, passes: bool) -> None:
    done = run(tmp_path, "upgrade-checks.keystone@controller-1", f"as_user() {{ echo '{output}'; return {code}; }}")
    assert (done.returncode == 0) is passes


@pytest.mark.parametrize(("reason", "changes"), [("", ["disable-log-reason", "enable"]), ("broken fan", [])])
def test_a_compute_is_enabled_again_unless_its_operator_has_disabled_it(
    tmp_path: Path, reason: str, changes: list[str]
) -> None:
    (tmp_path / "reason").write_text(reason)
    fakes = """_disabled_for() { cat reason; }; _compute_is_idle() { :; }; _has_reported() { :; }
_set_compute() { event "$1"; echo "$DISABLED" >reason; }"""
    for action in ("drain", "admit"):
        assert run(tmp_path, f"upgrade-nova.{action}-compute-1@controller-1", fakes).returncode == 0
    assert events(tmp_path) == changes


CHECK_RESULTS = """+---------------------------------------------+
| Upgrade Check Results                       |
+---------------------------------------------+
| Check: Cells v2                             |
| Result: Success                             |
| Details: None                               |
+---------------------------------------------+
| Check: Older than N-1 computes              |
| Result: Failure                             |
| Details: The minimum service level is 68,   |
|   and the oldest supported is 72.           |
+---------------------------------------------+"""


def test_a_failed_upgrade_check_is_named_with_its_reason(tmp_path: Path) -> None:
    done = run(tmp_path, "upgrade-expand.nova@controller-1", f"as_user() {{ echo '{CHECK_RESULTS}'; return 2; }}")
    reason = "The minimum service level is 68, and the oldest supported is 72."
    assert f'exit code 2: the check "Older than N-1 computes" failed: {reason};' in done.stderr


@pytest.mark.parametrize(
    ("instances", "room", "passes"), [("true", 320, True), ("true", 319, False), ("false", 100, True)]
)
def test_the_checks_refuse_a_compute_whose_instances_leave_no_memory_for_the_larger_daemons(
    tmp_path: Path, instances: str, room: int, passes: bool
) -> None:
    fakes = f"pgrep() {{ {instances}; }}; _unclaimed_memory() {{ echo {room}; }}"
    done = run(tmp_path, "upgrade-checks.memory@compute-1", fakes)
    refusal = f"leave {room} MiB, and the new release's daemons take 320 MiB more"
    assert (done.returncode == 0, refusal in done.stderr) == (passes, not passes)


@pytest.mark.parametrize(("host", "passes"), [("compute-2", True), ("ironic-3", True), ("compute-3", False)])
def test_the_checks_refuse_the_row_of_a_former_node(tmp_path: Path, host: str, passes: bool) -> None:
    done = run(tmp_path, "upgrade-checks.nova-nodes@controller-1", f"database() {{ echo controller-1 {host}; }}")
    assert (done.returncode == 0, f"nova still lists {host}" in done.stderr) == (passes, not passes)
