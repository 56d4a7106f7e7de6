"""The link guard's judgement, on a simulated network."""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from dataclasses import replace

import pytest

from halab.components.cluster import links
from halab.components.cluster.files.link_guard import ROUND, Judge, Pings, Report
from halab.components.model.topology import Topology, derive
from halab.components.variant import Timers, load
from halab.components.variant.timers import Profile
from halab.project import ROOT

#: The share of the packets from one node to another that is lost.
Loss = Callable[[str, str], float]
FIRST, SECOND, THIRD = "controller-1", "controller-2", "controller-3"


def clean(sender: str, receiver: str) -> float:
    return 0.0


def cut(first: str, second: str) -> Loss:
    return lambda sender, receiver: float({sender, receiver} == {first, second})


def lossy(share: float, *nodes: str) -> Loss:
    return lambda sender, receiver: share * (sender in nodes)


class Network:
    """It begins with every node serving. `ever_out` has those that have left since."""

    def __init__(self, stack: str = "collapsed", seed: int = 0) -> None:
        topology = derive(load(ROOT, stack))
        self._configs = {node.name: json.loads(links.config(topology, node)) for node in links.guarded(topology)}
        self._chance, self._reports = random.Random(seed), dict[str, Report]()
        self.judges = {name: Judge(config) for name, config in self._configs.items()}
        self.ever_out: set[str] = set()
        self.run(12)
        assert not self.out
        self.ever_out.clear()

    @property
    def out(self) -> set[str]:
        return {name for name, judge in self.judges.items() if judge.out}

    def boot(self, node: str) -> None:
        self.judges[node] = Judge(self._configs[node])

    def run(self, seconds: float, loss: Loss = clean, slow: str = "") -> None:
        def passes(sender: str, receiver: str) -> bool:
            return self._chance.random() >= loss(sender, receiver)

        def pings(node: str, peer: str) -> Pings:
            answered = sum(passes(node, peer) and passes(peer, node) for _ in range(3))
            return Pings(3, answered, 3 if slow in (node, peer) else 3 - answered)

        for _ in range(round(seconds / ROUND)):
            for node, judge in self.judges.items():
                peers = self._configs[node]["peers"]
                heard = {peer: self._reports[peer] for peer in peers if peer in self._reports and passes(peer, node)}
                judge.take({peer: pings(node, peer) for peer in peers}, heard)
                self._reports[node] = judge.report()
            self.ever_out |= self.out


@pytest.mark.parametrize(("senior", "junior"), [(FIRST, SECOND), (FIRST, THIRD), (SECOND, THIRD)])
def test_after_a_cut_the_junior_leaves_before_corosync_chooses_and_stays_out_across_a_boot(
    senior: str, junior: str
) -> None:
    network = Network()
    network.run(1.25, cut(senior, junior))
    assert network.out == {junior}
    network.boot(junior)
    network.run(60, cut(senior, junior))
    assert network.out == network.ever_out == {junior}
    assert network.judges[junior].out == f"it does not reach {senior}, which serves with the others"
    network.run(2)
    assert not network.out


def test_a_senior_that_boots_into_a_cut_waits_and_the_junior_keeps_serving() -> None:
    network = Network()
    network.run(3, lambda sender, receiver: float(FIRST in (sender, receiver)))
    network.boot(FIRST)
    network.run(30, cut(FIRST, THIRD))
    assert network.out == network.ever_out == {FIRST}


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(("share", "slow", "seconds"), [(0.1, SECOND, 3), (0.2, "", 10)])
def test_the_one_node_with_a_bad_link_leaves_until_it_is_good(seed: int, share: float, slow: str, seconds: int) -> None:
    network = Network(seed=seed)
    network.run(seconds, lossy(share, SECOND), slow)
    assert network.out == {SECOND}
    network.run(30, lossy(share, SECOND), slow)
    assert network.out == network.ever_out == {SECOND}
    network.run(12)
    assert not network.out


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("share", [0.05, 0.2])
def test_links_that_are_all_lossy_silence_nobody_and_keep_nobody_from_booting(seed: int, share: float) -> None:
    network = Network(seed=seed)
    network.run(120, lossy(share, FIRST, SECOND, THIRD))
    assert not network.ever_out
    network.boot(THIRD)
    network.run(10, lossy(share, FIRST, SECOND, THIRD))
    assert not network.out


@pytest.mark.parametrize("seconds", [0.5, 3, 60])
@pytest.mark.parametrize("down", [{FIRST}, {THIRD}, {FIRST, SECOND, THIRD}])
def test_links_that_are_down_for_a_while_silence_nobody(seconds: float, down: set[str]) -> None:
    network = Network()
    network.run(seconds, lambda sender, receiver: float(sender in down or receiver in down))
    network.run(15)
    assert not network.ever_out


def test_a_lossy_node_stays_while_another_is_dead() -> None:
    network = Network()
    network.run(30, lambda sender, receiver: 1.0 if THIRD in (sender, receiver) else 0.3 * (sender == SECOND))
    assert not network.ever_out


def test_a_node_that_is_out_returns_when_another_dies() -> None:
    network = Network()
    network.run(5, slow=SECOND)
    assert network.out == {SECOND}
    network.run(4, lambda sender, receiver: float(THIRD in (sender, receiver)), slow=SECOND)
    assert not network.out


def test_a_cut_between_nodes_that_share_no_cluster_silences_nobody() -> None:
    network = Network("segregated")
    network.run(10, cut("database-1", "messaging-2"))
    assert not network.ever_out


def test_a_node_with_instances_is_never_silenced() -> None:
    topology = derive(load(ROOT, "endpoint-instances"))
    assert {node.role for node in links.guarded(topology)} == {"endpoint", "controller"}


def test_the_only_node_of_a_service_is_not_dispensable() -> None:
    topology = derive(load(ROOT, "trial-segregated"))
    assert not any(links.dispensable(topology, node) for node in links.guarded(topology))


@pytest.mark.parametrize("profile", [Profile.FAST, Profile.PATIENT, Profile.UPSTREAM])
def test_only_the_fast_profile_guards_links(profile: Profile) -> None:
    topology: Topology = derive(replace(load(ROOT, "collapsed"), timers=Timers(profile)))
    assert {bool(step.env["WANTED"]) for step in links.steps(topology)} == {profile is Profile.FAST}
