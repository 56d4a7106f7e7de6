"""What the evacuator does next, from what the cluster and nova say: its rules one by one, then a cloud that fails."""

from __future__ import annotations

import random
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

import pytest

from halab.components.services.evacuator.files.evacuator import (
    AGAIN,
    BACK,
    FINISH,
    Do,
    Instance,
    Memory,
    Move,
    Node,
    Rules,
    Seen,
    Service,
    Step,
    decide,
    stranded,
)

NOW = 1_000_000.0
RULES = Rules(marked=False, computes=2, window=600)
UP = {f"compute-{n}": Service(f"s{n}", up=True) for n in (1, 2, 3, 4)}
DOWN = {**UP, "compute-1": Service("s1", up=False, forced_down=True)}
FENCED = Node("compute-1", fenced=int(NOW) - 5)
HELD = replace(FENCED, held=True)
VM = Instance("vm", "compute-1")


def steps(
    *nodes: Node,
    services: dict[str, Service] = DOWN,
    moves: Iterable[Move] = (),
    instances: Iterable[Instance] = (VM,),
    asked: dict[str, float] | None = None,
    rules: Rules = RULES,
) -> list[tuple[Do, str]]:
    """What is next, each with what it is about."""
    seen = Seen(NOW, nodes, services, tuple(moves), tuple(instances), asked or {})
    return [(step.do, step.about) for step in decide(seen, rules)]


def moving(status: str, ago: float = 20.0) -> Move:
    return Move("vm", "compute-1", status, NOW - ago)


def test_a_compute_that_is_silent_but_not_fenced_is_left_alone() -> None:
    silent = {**UP, "compute-1": Service("s1", up=False)}
    assert steps(Node("compute-1"), services=silent) == []


def test_a_fenced_compute_is_held_and_told_of_before_anything_leaves_it() -> None:
    assert steps(FENCED, services=UP) == [(Do.TELL_DOWN, "s1"), (Do.HOLD, "")]
    assert steps(FENCED) == [(Do.HOLD, "")]
    assert steps(HELD, services=UP) == [(Do.TELL_DOWN, "s1"), (Do.MOVE, "vm")]
    assert steps(HELD) == [(Do.MOVE, "vm")]


def test_a_compute_without_instances_is_only_told_of() -> None:
    assert steps(FENCED, services=UP, instances=()) == [(Do.TELL_DOWN, "s1")]
    assert steps(FENCED, instances=()) == []


@pytest.mark.parametrize("status", ["accepted", "pre-migrating"])
def test_what_is_on_its_way_is_waited_for_whoever_asked_for_it(status: str) -> None:
    assert steps(HELD, moves=[moving(status)]) == []
    assert steps(replace(HELD, fenced=0), moves=[moving(status)]) == []


def test_an_evacuation_that_nova_never_finishes_is_not_repeated_and_holds_its_compute_for_a_while_only() -> None:
    assert steps(HELD, moves=[moving("accepted", FINISH + 1)]) == [(Do.RELEASE, "")]
    assert steps(FENCED, moves=[moving("accepted", FINISH + 1)]) == []


def test_an_evacuation_ends_with_the_compute_that_had_begun_with_it() -> None:
    begun = replace(moving("pre-migrating"), to="compute-2")
    assert steps(HELD, Node("compute-2"), moves=[begun]) == []
    lost = Node("compute-2", fenced=int(NOW) - 1)
    assert (Do.RELEASE, "") in steps(HELD, lost, moves=[begun])


def test_one_that_failed_is_asked_for_again_after_a_while_as_long_as_its_compute_is_away() -> None:
    failed = replace(VM, state="error")
    assert steps(HELD, moves=[moving("error")], instances=[failed], asked={"vm": NOW - 1}) == []
    long_ago = replace(HELD, fenced=int(NOW) - 2 * AGAIN)
    again = steps(long_ago, moves=[moving("error")], instances=[failed], asked={"vm": NOW - AGAIN - 1})
    assert again == [(Do.MOVE, "vm")]


def test_an_instance_that_has_just_been_evacuated_leaves_at_once_when_its_new_compute_is_fenced() -> None:
    assert steps(HELD, asked={"vm": NOW - 60}) == [(Do.MOVE, "vm")]
    assert steps(replace(HELD, fenced=0), moves=[moving("error")]) == [(Do.RELEASE, "")]


def test_a_compute_that_comes_back_early_keeps_what_has_not_left() -> None:
    back = Node("compute-1")
    assert steps(replace(back, held=True), services=UP) == [(Do.RELEASE, "")]
    assert steps(replace(back, held=True)) == [(Do.RELEASE, "")]
    assert steps(back) == [(Do.TELL_UP, "s1")]


def test_a_compute_that_is_back_before_nova_has_answered_is_evacuated_all_the_same() -> None:
    memory = Memory()
    assert memory.new((FENCED,)) == (Step(Do.HOLD, "compute-1"),)
    assert memory.new((FENCED,)) == ()
    assert memory.sure((HELD,), NOW) == (HELD,)
    back = replace(HELD, fenced=0)
    assert memory.sure((back,), NOW) == (HELD,)
    assert memory.sure((back,), NOW + BACK) == (back,)
    assert Memory().sure((back,), NOW) == (back,), "nobody has seen that nova-compute was kept from starting"
    assert memory.sure((Node("compute-1"),), NOW) == (Node("compute-1"),)
    assert memory.sure((back,), NOW) == (back,), "it was released, and nova-compute may have started since"


@pytest.mark.parametrize("fenced", [0, int(NOW) - 5])
def test_a_compute_that_was_fenced_before_nova_first_heard_of_it_is_released(fenced: int) -> None:
    assert steps(Node("compute-9", fenced, held=True)) == [(Do.RELEASE, "")]
    assert steps(Node("compute-9", fenced)) == []


def test_a_compute_takes_instances_again_only_when_it_has_cleaned_up_after_those_that_left() -> None:
    assert steps(Node("compute-1"), moves=[moving("done")]) == []
    assert steps(Node("compute-1"), moves=[moving("completed")]) == [(Do.TELL_UP, "s1")]


def test_of_too_many_lost_computes_none_is_evacuated_and_the_reason_is_said() -> None:
    lost = [replace(FENCED, name=f"compute-{n}") for n in (1, 2, 3)]
    instances = [Instance(f"vm{n}", f"compute-{n}") for n in (1, 2, 3)]
    services = {**UP, **{node.name: Service(node.name, up=False, forced_down=True) for node in lost}}
    why = "3 computes lost within 600 s, more than 2: compute-1, compute-2, compute-3"
    assert steps(*lost, services=services, instances=instances) == [(Do.WAIT, why)] * 3
    two = steps(*lost[:2], services=services, instances=instances)
    assert two == [(Do.HOLD, "")] * 2


def test_those_that_were_lost_and_are_back_count_for_as_long_as_the_window() -> None:
    gone = [Move("a", "compute-2", "completed", NOW - 500), Move("b", "compute-3", "completed", NOW - 400)]
    ((do, why),) = steps(FENCED, moves=gone)
    assert do is Do.WAIT
    assert "3 computes lost" in why
    assert steps(FENCED, moves=gone, rules=replace(RULES, window=450)) == [(Do.HOLD, "")]


def test_nothing_leaves_for_nowhere() -> None:
    alone = {"compute-1": DOWN["compute-1"], "compute-2": Service("s2", up=False)}
    assert steps(FENCED, services=alone) == [(Do.WAIT, "no other compute is up")]


@pytest.mark.parametrize(
    ("instance", "leaves"),
    [
        (replace(VM, state="stopped"), True),
        (replace(VM, task="powering-off"), True),
        (replace(VM, state="paused"), False),
        (replace(VM, state="error"), False),
        (replace(VM, task="rebuild_spawning"), False),
    ],
)
def test_what_nova_would_not_move_or_works_on_stays(instance: Instance, leaves: bool) -> None:
    assert steps(HELD, instances=[instance]) == [(Do.MOVE, "vm") if leaves else (Do.RELEASE, "")]


def test_where_only_marked_instances_leave_the_others_stay() -> None:
    rules = replace(RULES, marked=True)
    instances = [VM, Instance("marked", "compute-1", marked=True)]
    assert steps(HELD, instances=instances, rules=rules) == [(Do.MOVE, "marked")]
    assert steps(FENCED, rules=rules) == []


def test_a_compute_that_was_released_and_is_held_again_when_it_is_back_does_not_count_as_fenced() -> None:
    memory, back = Memory(), Node("compute-1", held=True)
    memory.sure((HELD,), NOW)
    assert [step.do for step in memory.new((FENCED,))] == [Do.HOLD]
    assert memory.sure((back,), NOW) == (back,)


@dataclass
class Host:
    """A compute. `alive`: its nova-compute runs; `guests`: the instances that run there."""

    on: bool = True
    fenced: int = 0
    held: bool = False
    alive: bool = True
    forced_down: bool = False
    guests: set[str] = field(default_factory=set)


class Cloud:
    """Pacemaker and nova as far as the evacuator has to do with them (nova.compute.manager, init_host and
    rebuild_instance), with chance for everything that takes its time. No instance may ever run twice."""

    def __init__(self, seed: int) -> None:
        self.chance, self.now, self.asked = random.Random(seed), NOW, dict[str, float]()
        self.hosts = {name: Host() for name in UP}
        self.at = {f"vm{n}": f"compute-{1 + n % 4}" for n in range(6)}
        #: In error, or stuck since their destination was lost too: left to a person.
        self.broken: set[str] = set()
        self.moves: list[Move] = []
        #: The destination of each evacuation that is under way, by its index; "" before it has one.
        self.flights: dict[int, str] = {}
        for instance, host in self.at.items():
            self.hosts[host].guests.add(instance)

    def nodes(self) -> tuple[Node, ...]:
        return tuple(Node(name, host.fenced, host.held) for name, host in self.hosts.items())

    def seen(self, memory: Memory) -> Seen:
        nodes = memory.sure(self.nodes(), self.now)
        away = {node.name for node in nodes if node.fenced}
        return Seen(
            now=self.now,
            nodes=nodes,
            services={
                name: Service(name, host.alive and not host.forced_down, host.forced_down)
                for name, host in self.hosts.items()
            },
            moves=tuple(self.moves),
            instances=tuple(
                Instance(instance, host, "error" if instance in self.broken else "active")
                for instance, host in self.at.items()
                if host in away
            ),
            asked=dict(self.asked),
        )

    def carry_out(self, step: Step) -> None:
        host = self.hosts[step.host]
        if step.do in (Do.HOLD, Do.RELEASE):
            host.held = step.do is Do.HOLD
        elif step.do is Do.TELL_DOWN:
            host.forced_down = True
        elif step.do is Do.TELL_UP:
            assert not any(move.source == step.host and move.status == "done" for move in self.moves), "nova refuses"
            host.forced_down = False
        elif step.do is Do.MOVE:
            self.asked[step.about] = self.now
            if self.at[step.about] == step.host and host.forced_down:
                self.flights[len(self.moves)] = ""
                self.moves.append(Move(step.about, step.host, "accepted", self.now))

    def happens(self, trouble: bool) -> None:
        """Something, by chance; computes are lost only while there is `trouble`."""
        self.now += self.chance.choice([1, 5, 30])
        name, host = self.chance.choice(list(self.hosts.items()))
        if host.on and trouble and self.chance.random() < 0.1:
            host.on, host.alive, host.guests = False, False, set()
        elif not host.on and not host.fenced:
            host.fenced = int(self.now)
        elif not host.on:
            host.on = True
        elif host.fenced:
            host.fenced = 0
        elif not host.alive and not host.held:
            self._start(name, host)
        for index in list(self.flights):
            if self.chance.random() < 0.3:
                self._go_on(index)
        copies = [guest for one in self.hosts.values() for guest in one.guests]
        assert len(copies) == len(set(copies)), copies

    def _start(self, name: str, host: Host) -> None:
        """nova-compute destroys what has left or is leaving, and starts the others again."""
        gone = set()
        for index, move in enumerate(self.moves):
            if move.source == name and move.status in ("accepted", "pre-migrating", "done"):
                gone.add(move.instance)
                self._record(index, "completed")
        host.alive = True
        host.guests = {one for one, at in self.at.items() if at == name and one not in gone | self.broken}

    def _go_on(self, index: int) -> None:
        """An evacuation gets its destination, or none; it runs there, and then belongs there."""
        instance, to = self.moves[index].instance, self.flights[index]
        ready = [name for name, host in self.hosts.items() if host.alive and not host.forced_down]
        if not to and ready and self.chance.random() < 0.8:
            self.flights[index] = self.chance.choice(ready)
            self.hosts[self.flights[index]].guests.add(instance)
            self.moves[index] = replace(self.moves[index], status="pre-migrating", to=self.flights[index])
            return
        del self.flights[index]
        if to and instance in self.hosts[to].guests:
            self.at[instance] = to
            self.broken.discard(instance)
            self._record(index, "done")
        else:
            self.broken.add(instance)
            if not to:
                self._record(index, "error")

    def _record(self, index: int, status: str) -> None:
        self.moves[index] = replace(self.moves[index], status=status)


@pytest.mark.parametrize("seed", range(50))
def test_whatever_fails_no_instance_runs_twice_and_every_compute_works_again(seed: int) -> None:
    cloud, memory = Cloud(seed), Memory()
    for turn in range(700):
        trouble = turn < 200
        for step in memory.new(cloud.nodes()):
            # The attribute may be written when the node is back and its nova-compute runs.
            for _ in range(cloud.chance.choice([0, 0, 12])):
                cloud.happens(trouble)
            cloud.carry_out(step)
        seen = cloud.seen(memory)
        if cloud.chance.random() < 0.3:  # nova takes its time
            cloud.happens(trouble)
        for step in decide(seen, RULES):
            # The evacuator may end between any two steps, and go on elsewhere without what it remembered.
            if cloud.chance.random() < 0.1:
                cloud.asked.clear()
                memory = Memory()
                break
            cloud.carry_out(step)
            if cloud.chance.random() < 0.3:
                cloud.happens(trouble)
        cloud.happens(trouble)
    assert all(host.alive and not host.forced_down and not host.held for host in cloud.hosts.values())
    running = {guest for host in cloud.hosts.values() for guest in host.guests}
    assert running | cloud.broken == set(cloud.at)
    assert any(move.status == "completed" for move in cloud.moves), "nothing was ever evacuated"


def test_an_evacuation_that_failed_or_that_nova_abandoned_is_told_with_instance_and_reason() -> None:
    def told(*moves: Move) -> list[str]:
        return [step.about.partition(";")[0] for step in stranded(Seen(NOW, (HELD,), DOWN, moves))]

    assert told(moving("accepted", FINISH + 1)) == ["vm, accepted towards no compute"]
    assert told(replace(moving("error"), to="compute-2")) == ["vm, error towards compute-2"]
    assert told(moving("accepted")) == told(moving("error", 60), moving("done")) == []
