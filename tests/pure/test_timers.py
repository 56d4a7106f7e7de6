"""Timer profiles: which one a cloud gets and keeps, what overrides it, and the warning on a starved host."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest

from halab.admission import starved
from halab.backend.kinds import NodeKind
from halab.components.cluster import cib, fencing, survivors
from halab.components.model.topology import Topology, derive
from halab.components.plan import managed, plan
from halab.components.services import messaging
from halab.components.variant import Timers, load
from halab.components.variant.timers import PROFILES, Profile
from halab.errors import RefusedError
from halab.fault import experiment
from halab.host import starvation
from halab.stack.workspace import Workspace

ROOT = Path(__file__).parents[2]
FILE = (ROOT / "stacks" / "Pulumi.collapsed.yaml").read_text()


def under(profile: Profile, stack: str = "collapsed") -> Topology:
    return derive(replace(load(ROOT, stack), timers=Timers(profile)))


def described(folder: Path, more: str = "") -> Workspace:
    (folder / "stacks").mkdir(exist_ok=True)
    (folder / "stacks" / "Pulumi.a.yaml").write_text(FILE + more)
    return Workspace.load(folder, "a", folder / "s")


def bring_up(workspace: Workspace) -> None:
    workspace.note(hypervisor="embedded")
    workspace.describe()


@pytest.mark.parametrize(("kind", "profile"), [("kvm", "fast"), ("lxc", "fast"), ("qemu", "patient")])
def test_a_new_cloud_gets_the_profile_for_its_nodes_and_keeps_it(tmp_path: Path, kind: str, profile: str) -> None:
    bring_up(described(tmp_path).timed(NodeKind(kind)))
    later = described(tmp_path)
    assert {one.topology.timing.profile for one in (later, later.timed(NodeKind.CONTAINERS), later.as_deployed())} == {
        profile
    }


def test_a_cloud_of_a_release_without_profiles_stays_patient_until_its_file_says_otherwise(tmp_path: Path) -> None:
    bring_up(workspace := described(tmp_path))
    workspace.description.write_text(FILE)
    assert described(tmp_path).timed(NodeKind.CONTAINERS).topology.timing == PROFILES[Profile.PATIENT]
    edited = described(tmp_path, "    timers: {profile: fast}")
    assert (edited.topology.timing.profile, edited.as_deployed().topology.timing.profile) == ("fast", "patient")
    bring_up(edited)
    assert described(tmp_path).topology.timing.profile == "fast"


def test_a_copied_description_does_not_carry_its_profile_into_a_new_cloud(tmp_path: Path) -> None:
    bring_up(workspace := described(tmp_path, "# The timer profile in effect: patient\n"))
    assert workspace.as_deployed().topology.timing.profile == "fast"


def test_a_single_key_overrides_only_its_own_timer() -> None:
    assert Timers(Profile.UPSTREAM, token=7000).timing == replace(PROFILES[Profile.UPSTREAM], token=7000)


@pytest.mark.parametrize(
    ("stack", "stages"),
    [
        ("collapsed", {"corosync", "pacemaker", "galera", "rabbitmq", "haproxy", "keystone", "glance"}),
        ("keepalived", {"keepalived", "galera", "rabbitmq", "haproxy", "keystone", "glance", "survivors"}),
    ],
)
def test_a_profile_reaches_every_layer(stack: str, stages: set[str]) -> None:
    fast, upstream = (plan(under(profile, stack)) for profile in (Profile.FAST, Profile.UPSTREAM))
    assert stages <= {step.stage for step in fast.steps if step.script() != upstream.by_name[step.name].script()}


def test_heartbeats_are_short_only_where_nobody_tells_the_survivors() -> None:
    fenced, unfenced = (messaging.options(under(Profile.FAST, stack)) for stack in ("segregated", "endpoint"))
    assert "heartbeat_timeout_threshold" in unfenced.keys() - fenced.keys()


@pytest.mark.parametrize("profile", PROFILES)
def test_a_fenced_node_is_powered_on_by_a_second_device_or_by_the_alert(profile: Profile) -> None:
    topology = under(profile)
    root = cib.configuration(topology, topology.clusters[0], managed(topology))
    by_alert = root.find("alerts//nvpair[@name='pause']") is not None
    only_off = root.find("resources//nvpair[@name='pcmk_reboot_action']") is not None
    assert by_alert == only_off == (len(fencing.devices(topology, topology.clusters[0])) == 1)
    assert (root.find("alerts") is None) == (profile is Profile.UPSTREAM)


def test_the_alert_has_time_for_the_last_member_s_power_on() -> None:
    topology = under(Profile.FAST)
    root = cib.configuration(topology, topology.clusters[0], managed(topology))
    values = {pair.attrib["name"]: pair.attrib["value"] for pair in root.iterfind("alerts//nvpair")}
    assert values["turn"] == "5"
    last_turn = int(values["pause"]) + int(values["turn"]) * (len(values["members"].split()) - 1)
    assert int(values["timeout"].removesuffix("s")) >= last_turn + topology.timing.stonith


@pytest.mark.parametrize("profile", PROFILES)
def test_a_member_with_a_route_against_a_fenced_compute_dials_it_once_per_interval(profile: Profile) -> None:
    topology = under(profile)
    root = cib.configuration(topology, topology.clusters[0], managed(topology))
    threshold = root.find("resources/primitive[@id='compute-1']//nvpair[@name='migration-threshold'][@value='1']")
    assert (threshold is not None) == topology.timing.tells_survivors


@pytest.mark.parametrize(
    ("load", "stalled", "said"),
    [(19.9, 9.9, ""), (25.0, 0.0, "the load is 25 on 2 cores"), (1.0, 30.0, "waited for memory for 30%")],
)
def test_a_starved_host_is_a_warning_unless_the_profile_is_patient(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, load: float, stalled: float, said: str
) -> None:
    (tmp_path / "pressure").mkdir()
    (tmp_path / "loadavg").write_text(f"{load} 0.1 0.1 1/100 5\n")
    (tmp_path / "pressure" / "memory").write_text(f"some avg10=0 avg60=99\nfull avg10=0 avg60={stalled} avg300=0\n")
    monkeypatch.setattr(starvation, "_PROC", tmp_path)
    monkeypatch.setattr(os, "cpu_count", lambda: 2)
    warning = starved.check(under(Profile.FAST))
    assert said in warning.seen if warning else not said
    assert bool(warning) == bool(said)
    assert starved.check(under(Profile.PATIENT)) is None


@pytest.mark.parametrize(
    ("fault", "rule"), [("node-lost", "one of controller-1, .* is needed"), ("freeze", "freeze chooses its own victim")]
)
def test_a_victim_that_a_fault_cannot_have_is_refused(tmp_path: Path, fault: str, rule: str) -> None:
    workspace = described(tmp_path, "    hypervisor: {domain_type: lxc}\n")
    with pytest.raises(RefusedError, match=f"^--node: 'gateway-1': {rule}$"):
        experiment.applicable(workspace, fault, "gateway-1")


@pytest.mark.parametrize(("stack", "reachable", "delay"), [("keepalived", 300, 0), ("collapsed", 30_000, 5)])
def test_arp_gives_up_early_only_where_nobody_tells_the_survivors(stack: str, reachable: int, delay: int) -> None:
    files = survivors.steps(under(Profile.FAST, stack))[0].files
    (settings,) = (file.content for file in files if "sysctl" in file.path)
    assert f"base_reachable_time_ms = {reachable}\n" in settings
    assert f"delay_first_probe_time = {delay}\n" in settings
