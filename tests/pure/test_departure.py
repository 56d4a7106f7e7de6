"""Where the servers of a compute go before it is removed or rebuilt, and what keeps them from going."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from halab.admission import impact
from halab.admission.impact import Change
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan as steps_of
from halab.components.turns import in_turns, own_steps
from halab.departure import forgetting, moving
from halab.departure.plan import Going, Plan, plan
from halab.errors import HalabError
from halab.fleet import records
from halab.fleet.model import DRAINED, Fleet, Worker
from halab.fleet.placing import MEMORY, is_too_full
from halab.program import caller
from tests.pure.status_answers import shipped
from tests.pure.support.fleet import Rows
from tests.pure.support.releases import upgraded
from tests.recipe.support.cib import sized

THREE = ("compute-1", "compute-2", "compute-3")
REMOVAL, REBUILD = Going(removed=("compute-3",)), Going(rebuilt=("compute-3",))


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory) -> Topology:
    return derive(sized(shipped("instances", tmp_path_factory.mktemp("instances")).stack, compute=3))


def planned(topology: Topology, rows: Rows, going: Going = REMOVAL) -> Plan:
    return plan(rows.fleet, topology, topology, going)


def test_a_running_server_moves_live_and_a_stopped_one_as_it_is_each_to_the_emptiest(topology: Topology) -> None:
    rows = Rows.of(*THREE).server("old", "compute-1").server("web", "compute-3", memory=512)
    assert planned(topology, rows.server("spare", "compute-3", state="stopped")) == Plan(
        (
            "web (id-web) moves live from compute-3 to compute-2",
            "spare (id-spare) moves, stopped as it is, from compute-3 to compute-1",
        )
    )


def one_refuge(**options: Any) -> Rows:
    return Rows().compute("compute-1", **options).compute("compute-3")


@pytest.mark.parametrize(
    ("rows", "why"),
    [
        (Rows.of("compute-3").server("a", "compute-3"), "there is no other compute"),
        (one_refuge(disabled="").server("a", "compute-3"), "compute-1 is disabled"),
        (one_refuge(silence=500).server("a", "compute-3"), "compute-1 is down"),
        (one_refuge().without("mapped", "compute-1").server("a", "compute-3"), "compute-1 is unknown to the scheduler"),
        (
            one_refuge().server("b", "compute-1", memory=1000).server("a", "compute-3"),
            "compute-1 has no room for its memory",
        ),
        (one_refuge().server("a", "compute-3", zone="east"), "compute-1 is not in the zone east"),
        (
            one_refuge().server("a", "compute-3", specs={"trait:CUSTOM_X": "required"}),
            "compute-1 lacks the trait CUSTOM_X",
        ),
        (
            one_refuge()
            .server("b", "compute-1", policy="anti-affinity")
            .server("a", "compute-3", policy="anti-affinity"),
            "compute-1 has a server of its anti-affinity group",
        ),
        (
            one_refuge().server("a", "compute-3", policy="affinity").server("b", "compute-3", policy="affinity"),
            "compute-1 lacks the other servers of its affinity group",
        ),
        (one_refuge().server("a", "compute-3", state="suspended"), "it is suspended: resume it"),
        (Rows.of("compute-1").compute("compute-3", silence=500).server("a", "compute-3"), "nova-compute is down there"),
    ],
)
def test_a_server_that_cannot_move_is_named_with_the_reason(topology: Topology, rows: Rows, why: str) -> None:
    assert planned(topology, rows).obstacles[0] == f"a (id-a) cannot leave compute-3: {why}"


def test_servers_that_fit_one_by_one_but_not_together_are_refused(topology: Topology) -> None:
    rows = one_refuge().server("b", "compute-1", memory=256).server("a", "compute-3", memory=512)
    (obstacle,) = planned(topology, rows.server("c", "compute-3", memory=512)).obstacles
    assert obstacle.startswith("c (id-c) cannot leave")


def test_a_container_has_only_its_own_memory_although_it_reports_the_host_s(topology: Topology) -> None:
    rows = one_refuge().add("inventory", 1, "MEMORY_MB", 24000, 512, 1.0, 24000).server("a", "compute-3", memory=2048)
    assert "no room for its memory" in planned(topology, rows).obstacles[0]


def test_a_container_that_has_reserved_the_rest_of_its_host_s_memory_still_has_its_own(topology: Topology) -> None:
    reserved = 24000 - topology.node("compute-1").memory + 512
    rows = one_refuge().add("inventory", 1, "MEMORY_MB", 24000, reserved, 1.0, 24000).server("a", "compute-3")
    assert not planned(topology, rows).obstacles


def crowded(servers: int) -> Rows:
    """One server on compute-3, and the others on its only refuge."""
    rows = one_refuge().server("a", "compute-3")
    for number in range(servers - 1):
        rows.server(f"other-{number}", "compute-1")
    return rows


def test_small_servers_that_placement_admits_are_refused_if_their_qemus_would_exhaust_the_node(
    topology: Topology,
) -> None:
    assert planned(topology, crowded(6)).obstacles == ()
    assert planned(topology, crowded(7)).obstacles == (
        "a (id-a) cannot leave compute-3: compute-1 has no room for its memory and QEMU's own",
    )


def test_the_larger_daemons_of_a_release_from_wheels_leave_room_for_fewer_servers() -> None:
    newer = derive(sized(upgraded("instances").stack, compute=3))
    assert (planned(newer, crowded(4)).obstacles, len(planned(newer, crowded(5)).obstacles)) == ((), 1)


def test_the_largest_server_that_a_compute_boots_can_move_to_an_empty_one(topology: Topology) -> None:
    assert planned(topology, one_refuge().server("a", "compute-3", memory=1024)).obstacles == ()


def test_memory_that_an_operator_overcommits_counts_as_room(topology: Topology) -> None:
    overcommitted = crowded(7).add("inventory", 1, "MEMORY_MB", 1536, 512, 1.5, 1536)
    assert planned(topology, overcommitted).obstacles == ()


def test_an_unconfirmed_resize_keeps_the_compute_that_it_came_from(topology: Topology) -> None:
    rows = one_refuge().server("a", "compute-1", state="resized")
    rows.add("migration", "move", "id-a", "compute-3", "compute-1", "finished")
    assert planned(topology, rows).obstacles[0].startswith("a (id-a) still needs compute-3")


def test_a_server_that_does_not_run_may_stay_through_a_rebuild_but_not_through_a_removal(topology: Topology) -> None:
    stopped = Rows.of("compute-3").server("a", "compute-3", state="stopped")
    assert (planned(topology, stopped, REBUILD).obstacles, len(planned(topology, stopped).obstacles)) == ((), 1)
    lost, off = one_refuge().server("a", "compute-3"), frozenset({"compute-3"})
    assert "stays on compute-3" in planned(topology, lost, replace(REBUILD, off=off)).lines[0]
    assert "is evacuated from compute-3" in planned(topology, lost, replace(REMOVAL, off=off)).lines[0]


def test_in_turns_the_servers_move_to_the_computes_that_are_back_and_at_once_they_cannot(topology: Topology) -> None:
    rows = Rows.of(*THREE).server("a", "compute-1").server("b", "compute-2")
    lines = planned(topology, rows, Going(rebuilt=THREE, in_turns=True)).lines
    assert [line.partition(" from ")[2] for line in lines] == [
        "compute-1 to compute-3",
        "compute-2 to compute-1",
        "compute-3 to compute-2",
    ]
    assert len(planned(topology, rows, Going(rebuilt=THREE)).obstacles) == 2


def test_a_compute_whose_turn_was_interrupted_is_finished_first_and_then_takes_the_servers(topology: Topology) -> None:
    fleet = Rows.of("compute-2").compute("compute-1", disabled=DRAINED, silence=500).server("a", "compute-2").fleet
    going = Going(rebuilt=("compute-2",), in_turns=True).within(fleet, topology)
    assert (going.turns, going.first) == (("compute-1", "compute-2"), ())
    assert plan(fleet, topology, topology, going) == Plan(("a (id-a) moves live from compute-2 to compute-1",))


def test_a_compute_that_is_off_takes_servers_after_its_turn(topology: Topology) -> None:
    going = Going(rebuilt=THREE[:2], in_turns=True, off=frozenset({"compute-1"}))
    assert planned(topology, Rows.of(*THREE[:2]).server("a", "compute-2"), going).obstacles == ()


def test_the_rebuilt_computes_count_with_their_new_size(topology: Topology) -> None:
    smaller = replace(topology, nodes=tuple(replace(node, memory=600) for node in topology.nodes))
    fleet = Rows.of("compute-1", "compute-2").server("a", "compute-2").fleet
    assert (
        "compute-1 has no room" in plan(fleet, topology, smaller, Going(rebuilt=THREE[:2], in_turns=True)).obstacles[0]
    )


def test_a_user_s_name_stays_on_one_line_and_an_answer_that_is_cut_short_is_none() -> None:
    rows = Rows.of("compute-1").server("a\n== up\u2028\x1b[2Jb", "compute-1")
    assert rows.fleet.servers[0].name == "a == up b"
    assert records.parse(rows.text.removesuffix("end")) is records.parse("") is None


@pytest.mark.parametrize(
    ("host", "is_former"),
    [("compute-4", True), ("controller-5", True), ("compute-3", False), ("ironic-1", False), ("compute-4'", False)],
)
def test_only_a_name_that_halab_gives_can_be_a_former_node(topology: Topology, host: str, is_former: bool) -> None:
    assert records.is_former_node(topology, host) is is_former


def test_only_a_change_of_computes_alone_goes_in_turns(topology: Topology) -> None:
    assert impact.too_many(topology, Change(rebuilt=THREE)) == []
    assert not impact.in_turns(topology, Change(rebuilt=THREE[:1]))
    assert "no member would be left" in impact.too_many(topology, Change(rebuilt=(*THREE, "gateway-1")))[0]


@pytest.mark.parametrize("has_upgraded", [False, True])
def test_no_compute_waits_for_a_later_one_and_each_keeps_the_order_of_its_own_steps(
    topology: Topology, has_upgraded: bool
) -> None:
    whole = steps_of(upgraded("instances") if has_upgraded else topology)
    rotating = in_turns(whole, THREE[:2])
    own = {step.name for step in own_steps(whole, "compute-1")}
    assert any(whole.by_name[name].node == "compute-2" for name in whole.ancestors("nova-compute.start@compute-1"))
    for name in own:
        before = [rotating.by_name[ancestor] for ancestor in rotating.ancestors(name)]
        assert not any("compute-2" in (step.node, *step.members) for step in before)
        assert rotating.ancestors(name) & own == whole.ancestors(name) & own


@pytest.mark.parametrize(
    ("words", "replaces", "touches"),
    [
        ("up", False, True),
        ("up --replace=urn:pulumi:a::b::c::compute-1-root", True, True),
        ("up --target-replace urn:pulumi:a::b::c::compute-2-root", False, False),
        ("up -t **::compute-*", False, True),
        ("up --exclude **::compute-1-root", False, False),
    ],
)
def test_the_options_of_a_plain_pulumi_decide_which_nodes_go(
    monkeypatch: pytest.MonkeyPatch, words: str, replaces: bool, touches: bool
) -> None:
    monkeypatch.setattr(caller, "_words", words.split)
    assert (caller.replaces(["compute-1-root"]), caller.touches(["compute-1-root"])) == (replaces, touches)


class Nova:
    """Stands in for a `Control`. A migration succeeds at once, unless its server is one of the `unmovable`."""

    def __init__(self, topology: Topology, rows: Rows, *unmovable: str) -> None:
        self.topology, self.now, self.unmovable = topology, rows.fleet, unmovable
        self.said: list[str] = []
        self.asked: list[str] = []
        self.say = self.said.append

    def patience(self, seconds: float) -> float:
        return 0.0

    async def fleet(self) -> Fleet:
        return self.now

    async def set_service(
        self, worker: Worker, status: str = "", disabled_reason: str | None = None, **_: bool
    ) -> None:
        compute = self.now.computes[worker.host]
        changed = replace(compute, worker=replace(worker, disabled=disabled_reason))
        self.now = replace(self.now, computes={**self.now.computes, worker.host: changed})

    async def act(self, server: str, action: str, arguments: Any = None) -> None:
        self.asked.append(f"{action} {server}")
        if server not in self.unmovable:
            host = arguments.get("host", "compute-1")
            moved = (replace(each, host=host) if each.id == server else each for each in self.now.servers)
            self.now = replace(self.now, servers=tuple(moved))

    async def request(self, api: object, method: str, path: str, body: object = None, **_: int) -> object:
        self.asked.append(f"{method} {path}")
        return {"agents": [{"id": "agent"}], "allocations": {}}

    async def sql(self, statements: str) -> str:
        self.asked.append(statements.partition(" SET ")[0])
        return ""

    async def run_on(self, service: str, script: str) -> str:
        return "compute-1 compute-3"

    def disabled(self) -> dict[str, str | None]:
        return {name: compute.worker.disabled for name, compute in self.now.computes.items()}


def empty(nova: Any, **options: bool) -> None:
    asyncio.run(moving.empty(nova, REMOVAL, ["compute-3"], **options))


def test_an_emptied_compute_stays_disabled_until_it_is_readmitted(topology: Topology) -> None:
    nova = Nova(topology, one_refuge().server("a", "compute-3").server("b", "compute-3", state="stopped"))
    empty(nova)
    assert (nova.asked, nova.disabled()["compute-3"]) == (["os-migrateLive id-a", "migrate id-b"], DRAINED)
    asyncio.run(moving.readmit(nova, THREE))
    assert nova.disabled()["compute-3"] is None


@pytest.mark.parametrize(("reason", "is_repaired"), [("maintenance", False), ("", False), ("AUTO: no libvirt", True)])
def test_an_operator_s_choice_is_never_undone_and_nova_s_only_by_a_repair(
    topology: Topology, reason: str, is_repaired: bool
) -> None:
    nova = Nova(topology, Rows.of("compute-1").compute("compute-3", disabled=reason))
    empty(nova)
    asyncio.run(moving.readmit(nova, THREE))
    assert nova.disabled()["compute-3"] == reason
    asyncio.run(moving.readmit(nova, THREE, automatic=True))
    assert (nova.disabled()["compute-3"] is None) is is_repaired


def test_a_migration_that_fails_three_times_ends_the_change_unless_that_is_forced(topology: Topology) -> None:
    rows = one_refuge().server("a", "compute-3").server("b", "compute-3")
    nova = Nova(topology, rows, "id-a")
    with pytest.raises(HalabError, match=r"a \(id-a\) cannot leave compute-3: its migration failed; .* list id-a"):
        empty(nova)
    assert (nova.asked, nova.disabled()["compute-3"]) == (3 * ["os-migrateLive id-a"], None)
    nova = Nova(topology, rows, "id-a")
    empty(nova, forced=True)
    assert [server.name for server in nova.now.on("compute-3")] == ["a"]
    assert nova.said[-1].endswith("it stops with its compute")


class Emptying(Nova):
    """One of its servers is deleted after the cloud has been looked at a few times."""

    looks = 0

    def patience(self, seconds: float) -> float:
        return seconds

    async def fleet(self) -> Fleet:
        self.looks += 1
        if self.looks == 5:
            self.now = crowded(6).fleet
        return self.now


def test_a_server_waits_for_room_that_a_newcomer_has_taken(topology: Topology, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(moving, "_POLL", 0.0)
    nova = Emptying(topology, crowded(7))
    empty(nova)
    assert nova.asked == ["os-migrateLive id-a"]


def test_a_newcomer_that_stays_ends_the_change_and_the_compute_is_enabled_again(topology: Topology) -> None:
    nova = Nova(topology, crowded(7))
    with pytest.raises(HalabError, match=r"s for room, which other servers have taken:\na \(id-a\) cannot leave"):
        empty(nova)
    assert (nova.asked, nova.disabled()["compute-3"]) == ([], None)


@pytest.mark.parametrize(
    ("servers", "disabled", "is_full"),
    [(5, THREE[1:], False), (6, THREE[1:], True), (5, THREE[2:], False), (6, THREE[2:], True), (6, (), False)],
)
def test_a_new_server_leaves_room_for_those_of_a_compute_that_is_being_emptied_and_of_the_next(
    topology: Topology, servers: int, disabled: tuple[str, ...], is_full: bool
) -> None:
    rows = Rows()
    for name in THREE:
        rows.compute(name, disabled=DRAINED if name in disabled else None)
    for number in range(servers):
        rows.server(f"server-{number}", THREE[number % 3])
    assert is_too_full(rows.fleet, topology, {MEMORY: 128}) is is_full


def test_work_that_does_not_end_keeps_the_compute(topology: Topology) -> None:
    with pytest.raises(HalabError, match=r"for the work on compute-3 to end; saw: a \(id-a\) is image_uploading"):
        empty(Nova(topology, one_refuge().server("a", "compute-3", task="image_uploading")))


def test_a_compute_is_not_empty_until_it_has_released_the_claim_of_an_ended_migration(topology: Topology) -> None:
    rows = one_refuge().claim("move", "compute-3", 128)
    empty(Nova(topology, rows))
    with pytest.raises(HalabError, match="saw: placement still has the claim move"):
        empty(Nova(topology, rows.add("claimant", "move")))


def forget(nova: Any, *, evacuate: bool) -> None:
    asyncio.run(forgetting.forget(nova, {"compute-3", "controller-4"}.__contains__, evacuate=evacuate))


def test_a_former_node_of_any_role_is_forgotten_and_no_other(topology: Topology) -> None:
    rows = one_refuge()
    for service in ("nova", "cinder", "heat"):
        for host in ("controller-1", "controller-4"):
            rows.add(service, f"{service}-{host}", host, "worker", 0, None, 0, 5)
    nova = Nova(topology, rows)
    forget(nova, evacuate=False)
    assert nova.said == [
        "compute-3 is forgotten by nova, placement, neutron and OVN",
        "controller-4 is forgotten by nova, cinder and heat",
    ]
    assert {"UPDATE cinder.services", "UPDATE heat.service", "DELETE /os-services/nova-controller-4"} < {*nova.asked}
    assert not [request for request in nova.asked if request.endswith("-1")]


def test_the_servers_of_a_former_node_are_evacuated_only_on_request_and_never_deleted(topology: Topology) -> None:
    nova = Nova(topology, one_refuge().server("a", "compute-3"))
    forget(nova, evacuate=False)
    assert (nova.asked, nova.said) == ([], ["nova keeps compute-3, because it has a (id-a) there"])
    forget(nova, evacuate=True)
    assert nova.asked[:2] == ["evacuate id-a", "DELETE /os-services/service-compute-3"]
