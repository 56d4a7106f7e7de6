"""What the doctor makes of the datagrams between lab hosts, and of their clocks."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass

import pytest

from halab.admission import clocks, datagrams
from halab.admission.clocks import Offset
from halab.backend.hosts import probe, shell
from halab.components.documents import hosts
from halab.components.model.topology import Topology, derive
from halab.components.services import ceph
from halab.components.variant import parse
from halab.errors import HalabError
from halab.host.doctor import Check, Verdict
from tests.pure.support.lab_hosts import example, host
from tests.pure.support.policy import edited

MACHINES = list(hosts.attachments(example()))
LAB_1, LAB_2, LAB_3 = (machine.address for machine in MACHINES)
THREE_HOSTS = {"hosts": {f"lab-{number}": host(number) for number in (1, 2, 3)}}
ALL = 10**9


@dataclass
class LossyProbe:
    """`losses`: how many more datagrams each direction loses; below 0 when one has arrived."""

    machine: hosts.Attachment
    losses: Counter[tuple[str, str]]

    def send(self, address: str) -> None:
        self.losses[self.machine.address, address] -= 1

    def senders(self) -> list[str]:
        return [peer for peer in self.machine.peers.values() if self.losses[peer, self.machine.address] < 0]


def tunnel_rows(losses: dict[tuple[str, str], int], **facts_of_lab_2: list[str]) -> list[Check]:
    shared_losses = Counter(losses)
    probes = [LossyProbe(machine, shared_losses) for machine in MACHINES]
    return list(datagrams.checks(probes, defaultdict(dict, {"lab-2": facts_of_lab_2})))


def with_ceph(profile: str = "fast", hypervisor: object = THREE_HOSTS) -> Topology:
    changes = {"hypervisor": hypervisor, "timers": {"profile": profile}}
    return derive(parse("any", edited("examples/Pulumi.ceph.yaml", changes)))


def test_a_direction_that_drops_all_is_named_but_not_one_that_loses_a_few(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(datagrams, "_PATIENCE", 0)
    (row,) = tunnel_rows({(LAB_3, LAB_2): ALL, (LAB_1, LAB_2): 3}, admitted=[LAB_1, LAB_3])
    assert (row.name, row.verdict) == ("tunnel lab-3 to lab-2", Verdict.FAIL)
    assert row.fix == f"let UDP {MACHINES[0].port} pass from {LAB_3} to {LAB_2}"


def test_the_stack_s_own_filter_does_not_refuse_a_new_host() -> None:
    (row,) = tunnel_rows({(LAB_3, LAB_2): ALL}, admitted=[LAB_1])
    assert (row.name, row.verdict) == ("tunnel lab-3 to lab-2", Verdict.WARN)


def test_a_fault_s_cut_does_not_refuse_the_up_that_ends_it() -> None:
    rows = tunnel_rows({(LAB_3, LAB_2): ALL, (LAB_2, LAB_3): ALL}, cut=["yes"])
    assert [row.verdict for row in rows] == [Verdict.WARN] * 4


@pytest.mark.parametrize(
    ("command", "said"),
    [(["cat", "/missing"], "ended without an answer: cat: /missing"), (["cat"], "gave no answer within")],
)
def test_a_probe_that_fails_names_its_host(monkeypatch: pytest.MonkeyPatch, command: list[str], said: str) -> None:
    monkeypatch.setattr(shell, "root_command", lambda *_: command)
    monkeypatch.setattr(probe, "_ANSWER_TIMEOUT", 60 if "ended" in said else 0)
    with pytest.raises(HalabError, match=f"on lab-1 {said}"), probe.started(MACHINES[:1]):
        pass


def test_the_shortest_round_trip_gives_a_clock_s_offset() -> None:
    asked_and_answered = iter([0, 8, 10, 11, 20, 24, 30, 34, 40, 44])
    readings = iter([108, 110.5, 120, 134, 141])
    assert clocks.measure(readings.__next__, asked_and_answered.__next__) == Offset(100, 0.5)


@pytest.mark.parametrize(
    ("lead", "error", "verdict"),
    [
        (0.1, 0.01, Verdict.OK),
        (0.3, 0.01, Verdict.FAIL),
        (-0.3, 0.01, Verdict.FAIL),
        (0.3, 0.1, Verdict.WARN),
        (0, 0.5, Verdict.WARN),
    ],
)
def test_ceph_s_hosts_fail_only_by_a_skew_beyond_the_round_trip(lead: float, error: float, verdict: Verdict) -> None:
    (row,) = clocks.checks(with_ceph(), {"lab-1": Offset(0, error), "lab-2": Offset(lead, error)})
    assert row.verdict is verdict


def test_without_ceph_a_skew_between_any_two_hosts_is_a_warning() -> None:
    (row,) = clocks.checks(example(), {"lab-1": Offset(0, 0), "lab-2": Offset(0.15, 0), "lab-3": Offset(-0.15, 0)})
    assert (row.name, row.verdict) == ("clocks of lab-2 and lab-3", Verdict.WARN)
    assert row.seen == "lab-3 is 0.30 s behind (+/- 0.00 s), and the limit is 0.2 s"


def test_the_clock_of_a_machine_without_nodes_does_not_matter() -> None:
    assert clocks.checks(example(), {"lab-1": Offset(0, 0), hosts.LOCAL: Offset(60, 0)}) == []


@pytest.mark.parametrize(
    ("profile", "hypervisor", "seconds"),
    [("fast", THREE_HOSTS, 1.5), ("upstream", THREE_HOSTS, 2), ("patient", THREE_HOSTS, 2), ("fast", {}, 2)],
)
def test_on_several_hosts_ceph_warns_of_a_skew_below_a_lease(profile: str, hypervisor: object, seconds: float) -> None:
    topology = with_ceph(profile, hypervisor)
    assert f"mon_clock_drift_allowed = {seconds}\n" in ceph.config(topology, topology.node("storage-1"))
