"""`own.apply` and the check for foreign migrations, run by bash with the node's programs faked."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from halab.components.own.programs import programs
from halab.components.plan import plan
from tests.pure.support.own_files import put
from tests.pure.support.own_settings import DEBUG, having

TOPOLOGY = having(DEBUG, "keepalived")
STEPS = plan(TOPOLOGY).by_name
LINES = {program.name: program.line for program in programs(TOPOLOGY, STEPS, TOPOLOGY.node("controller-1"))}
#: `changed` tells whether the wanted changes are in place.
FAKES = """
exec 3>&1 4>&2 >/dev/null
OWN=$PWD PLACED=$PWD DRAINING=$PWD/draining START_TIMEOUT=0 HEALTH_TIMEOUT=0 UNITS=
own() { case $1 in place) echo "$2" >placed; : >stale ;; services) echo "$LINE" ;; keys) echo the.key ;; esac; }
changed() { [ "$(<placed)" = wanted ]; }
state() { echo ActiveState=active; }
active() { echo active; }
systemctl() { case $1 in show) state ;; stop) say "stop with $(<placed)" ;; is-active) (($# > 1)) && active ;; esac; }
curl() { :; }; token() { :; }; listing() { :; }; sleep() { :; }; journalctl() { echo 'ValueError: why'; }
"""
BROKEN = "state() { changed && echo %s || echo ActiveState=active; }"


def run(folder: Path, commands: str) -> subprocess.CompletedProcess[str]:
    script = STEPS["own.apply@controller-1"].script().replace('run_action "$@"', f"{FAKES}{commands}")
    return subprocess.run(["bash", "-s"], input=script, cwd=folder, capture_output=True, text=True)


def test_a_healthy_service_restarts_once(tmp_path: Path) -> None:
    done = run(tmp_path, f"LINE='{LINES['keystone']}'; apply")
    assert (done.returncode, done.stdout) == (0, "stop with wanted\nown changes: applied; healthy again: keystone\n")


@pytest.mark.parametrize(
    ("service", "fake", "seen", "restarts"),
    [
        ("keystone", BROKEN % "NRestarts=1", "keystone.service did not start: ValueError: why", True),
        ("keystone", BROKEN % "ActiveState=failed", "keystone.service did not start", True),
        ("keystone", BROKEN % "Job=7", "waited 0 s for keystone.service to start", True),
        ("keystone", "token() { ! changed; }", "waited 0 s for keystone to be healthy", True),
        ("glance", "listing() { ! changed; }", "waited 0 s for glance to be healthy", True),
        ("glance", "active() { changed && echo failed || echo active; }", "waited 0 s for glance to be", True),
        ("galera", "curl() { false; }", "waited 0 s for the other Galera members", False),
        ("rabbitmq", "_rabbitmq_can_spare() { false; }", "waited 0 s for a quorum of RabbitMQ", False),
        ("keepalived", "keepalived() { echo why; false; }", "keepalived refuses its configuration: why", False),
        ("memcached", "_memcached_answers() { ! changed; }", "waited 0 s for memcached to be healthy", True),
        ("haproxy", "haproxy() { echo ALERT why; false; }", "ALERT why", False),
    ],
)
def test_a_failure_names_the_key_and_is_rolled_back(
    tmp_path: Path, service: str, fake: str, seen: str, restarts: bool
) -> None:
    done = run(tmp_path, f"LINE='{LINES[service]}'; {fake}; apply")
    assert (done.returncode, (tmp_path / "placed").read_text()) == (1, "healthy\n")
    assert f"the.key: {seen}" in done.stderr
    assert "was rolled back" in done.stderr
    assert done.stdout == ("stop with wanted\nstop with healthy\n" if restarts else "")


@pytest.mark.parametrize(
    ("clean", "seen", "stops"),
    [
        (":", "", "stop with wanted\n"),
        ("false", "three copies of every object, before this member restarts", ""),
        ("! changed || [ ! -s restarted ]", "three copies of every object;", "stop with wanted\nstop with healthy\n"),
    ],
)
def test_a_ceph_member_restarts_only_between_two_clean_states(
    tmp_path: Path, clean: str, seen: str, stops: str
) -> None:
    topology = having("{}", "ceph")
    (ceph,) = programs(topology, plan(topology).by_name, topology.node("storage-1"))
    fakes = f"active() {{ echo active active active; }}; _ceph_is_clean() {{ {clean}; }}"
    done = run(tmp_path, f"LINE='{ceph.line}'; {fakes}; apply")
    assert (done.returncode, done.stdout.partition("own changes")[0]) == (1 if seen else 0, stops)
    assert seen in done.stderr


def test_the_active_units_that_require_a_restarted_unit_start_again(tmp_path: Path) -> None:
    fakes = """
    active=(agent meter compute) units=(agent) name=agent checks= peers=
    declare -A needed_by=([agent]='meter idle' [meter]=compute [compute]=)
    systemctl() {
        case $1${3:-} in showRequiredBy) echo "${needed_by[$4]}" ;; show*) state ;; start*) say "${@:3}" ;; esac
    }
    """
    assert run(tmp_path, f"{fakes}_restart_units").stdout == "agent meter compute\n"


def test_a_rollback_that_does_not_help_is_reported_as_failed(tmp_path: Path) -> None:
    done = run(tmp_path, f"LINE='{LINES['keystone']}'; token() {{ false; }}; apply")
    assert (done.returncode, "failed too" in done.stderr, "was rolled back" in done.stderr) == (1, True, False)


@pytest.mark.parametrize(("revision", "ahead"), [("abc123", False), ("def456", True)])
def test_a_database_is_migrated_unless_it_has_a_foreign_revision(tmp_path: Path, revision: str, ahead: bool) -> None:
    put(tmp_path, {"code/keystone/a.py": "revision = 'abc123'", "pythonpath": str(tmp_path / "code")})
    done = run(tmp_path, f"OWNER=keystone MIGRATIONS=x; database() {{ echo {revision}; }}; at_head keystone SECRET")
    assert (done.returncode == 0, f"note: the migration {revision} stays" in done.stderr) == (ahead, ahead)


def test_an_api_is_checked_with_a_request_that_its_own_user_may_make() -> None:
    steps = plan(topology := having("{}", "full")).by_name
    requests = {program.name: program.request for program in programs(topology, steps, topology.node("controller-1"))}
    assert requests["barbican"] == ("barbican", steps["barbican.ready"].env["PROBE"])
    assert "secrets" not in requests["barbican"][1]
