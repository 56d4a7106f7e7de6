"""The parts of `halab reset` that need no cloud: rows, folders, OVN's rows, the stored format and the passes."""

from __future__ import annotations

import asyncio
import json
import os
import random
import zlib
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from halab.baseline import fitness, model, places, reactions, resetting, rows, shelf, tables, workers
from halab.baseline.model import Baseline, Copy, Layout, Table, UnfitError
from halab.cli.app import run
from halab.components.model.topology import Topology, derive
from halab.components.recipes.resetting import Bookkeeping
from halab.components.services import nova_compute
from halab.components.services.neutron.files import neutron_events
from halab.components.services.ovn.files import gateways, northbound
from halab.components.stores import folder
from halab.components.variant import Service, load
from halab.errors import HalabError, NewerError
from halab.project import ROOT
from halab.status import Reason, Report
from halab.status.drift import Drift
from halab.status.model import Trouble

LAYOUT = Layout(("id", "name", "beat"), ("int", "text", "int"), ("id",))
TABLE = Table(LAYOUT, "7", [("1", "a", "0"), ("2", b"\xff\0", None)])
SAMPLE = Baseline("0123456789ab", {"release": "2025.1"}, {"nova.services": TABLE}, {"images": Copy({"a": [1]}, ("b",))})


@pytest.fixture(scope="module")
def compact() -> Topology:
    return derive(load(ROOT, "compact"))


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("key", [("id",), ()])
def test_deleting_the_stale_rows_and_inserting_the_due_ones_gives_the_baseline(seed: int, key: tuple[str, ...]) -> None:
    chance = random.Random(seed)

    def some_rows() -> list[Any]:
        return [(str(n), chance.choice(["a", None, b"a"]), "0") for n in range(8) if chance.random() < 0.7]

    kept, found = Table(replace(LAYOUT, key=key), "", some_rows()), some_rows()
    change = rows.change(kept, found)
    staying = [row for row in found if row[: 1 if key else 3] not in change.stale]
    assert sorted([*staying, *change.due], key=str) == sorted(kept.rows, key=str)
    assert set(staying) == set(found) & set(kept.rows)


def test_a_heartbeat_is_no_difference_and_stays_when_its_row_is_put_back() -> None:
    heartbeats = Bookkeeping(Service.NOVA, "nova.services", ("beat",))
    assert not rows.change(TABLE, [("1", "a", "9"), ("2", b"\xff\0", "9")], heartbeats)
    change = rows.change(TABLE, [("1", "disabled", "9"), ("3", "late", "9")], heartbeats)
    assert (change.stale, change.due) == ([("1",), ("3",)], [("1", "a", "9"), ("2", b"\xff\0", None)])
    assert not rows.change(TABLE, [*TABLE.rows, ("3", "late", "9")], replace(heartbeats, registers=True))


def test_a_baseline_of_format_1_is_read_whole() -> None:
    stored = (Path(__file__).parent / "fixtures/baseline-1.bin").read_bytes()
    assert model.decode("old", stored) == SAMPLE == model.decode("new", model.encode(SAMPLE))


def test_a_damaged_baseline_is_a_reason_for_a_restore_and_a_newer_one_is_refused() -> None:
    with pytest.raises(UnfitError, match="the baseline cut is damaged"):
        model.decode("cut", model.encode(SAMPLE)[:-5])
    with pytest.raises(NewerError):
        model.decode("newer", zlib.compress(json.dumps({"format": model.FORMAT + 1}).encode()))


def contents(top: Path) -> dict[str, object]:
    return {
        str(path.relative_to(top)): (path.lstat().st_mode, path.is_file() and path.read_bytes())
        for path in top.rglob("*")
    }


@pytest.fixture
def options(tmp_path: Path) -> dict[str, Any]:
    top = tmp_path / "store"
    for name in ("volume", "-a b/deep/disk", "other/disk", "cache/image"):
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(name)
        os.utime(top / name, (1000, 1000))
    return {"path": str(top), "copies": str(tmp_path / "copies"), "spared": ["cache"]}


@pytest.mark.parametrize("linked", [False, True])
def test_a_folder_gets_back_what_was_deleted_replaced_or_changed(options: dict[str, Any], linked: bool) -> None:
    top, options = Path(options["path"]), options | {"linked": linked}
    before, kept = contents(top), folder.keep("id", options)
    (top / "volume").unlink()
    (top / "volume/new").mkdir(parents=True)
    (top / "-a b/deep/disk").unlink()
    (top / "-a b/deep/disk").write_text("same length...")
    (top / "-a b").chmod(0o700)
    (top / "other/disk").unlink()
    (top / "other").rmdir()
    (top / "other").symlink_to("cache")
    (top / "cache/image").write_text("stays")
    assert len(model.differences(kept, folder.look("id", options, kept))) == 6
    assert folder.damage("id", options, kept) == ""
    folder.put_back("id", options, kept)
    assert folder.look("id", options, kept) == kept
    assert contents(top) == before | {"cache/image": (before["cache/image"][0], b"stays")}
    assert (top / "volume").stat().st_nlink == 1 + linked


def test_a_lost_copy_is_damage_but_empty_folders_need_none(options: dict[str, Any]) -> None:
    kept = folder.keep("id", options)
    assert Path(options["copies"]).stat().st_mode & 0o077 == 0
    folder.forget("id", options)
    assert "is gone" in folder.damage("id", options, kept)
    assert folder.damage("id", options, {"other": kept["other"]}) == ""


def test_only_the_rows_of_ovn_that_differ_are_written_and_each_keeps_its_uuid() -> None:
    kept = {"ACL a": {"match": "ip"}, "ACL b": {"match": "ip", "log": False}, "ACL c": {"match": "ip"}}
    found = {"ACL b": {"match": "ip", "log": True}, "ACL c": {"match": "ip"}, "ACL d": {"match": "ip"}}
    assert northbound.difference(found, kept) == [
        {"op": "insert", "table": "ACL", "uuid": "a", "row": {"match": "ip"}},
        {"op": "update", "table": "ACL", "where": [["_uuid", "==", ["uuid", "b"]]], "row": {"log": False}},
        {"op": "delete", "table": "ACL", "where": [["_uuid", "==", ["uuid", "d"]]]},
    ]


@pytest.mark.parametrize(("column", "commands"), [("external_ids", []), ("match", ["ovn-sbctl", "ovn-nbctl"])])
def test_ovn_s_nodes_are_awaited_unless_only_neutron_s_notes_were_put_back(
    column: str, commands: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    ran: list[str] = []
    monkeypatch.setattr(northbound, "_state", lambda: {"ACL a": {column: "changed"}})
    monkeypatch.setattr(northbound, "_transact", lambda operations: [])
    monkeypatch.setattr(northbound.subprocess, "run", lambda command, check: ran.append(command[0]))
    northbound.put_back("id", {}, {"ACL a": {column: "kept"}})
    assert ran == commands


class World:
    """A `compact` whose tables and stores are dictionaries. `calls` has what was done to it."""

    def __init__(self, topology: Topology, monkeypatch: pytest.MonkeyPatch) -> None:
        self.connection = Mock(topology=topology, **{"kind.paced": lambda usual, emulated: usual})
        self.connection.kind.patience = lambda seconds: seconds
        self.power = {node.name: "running" for node in topology.nodes}
        self.connection.power.states = lambda: self.power
        self.baseline = Baseline(
            "id", model.shape(topology), {"nova.instances": TABLE}, {one.name: Copy({}) for one in places.of(topology)}
        )
        self.stores: dict[str, dict[str, int]] = {name: {} for name in self.baseline.copies}
        self.tables: dict[str, str] = {}
        self.calls: list[str] = []
        #: The table or store whose putting back does nothing.
        self.silent = ""
        self.busy: set[Any] = set()
        #: What the services say at each look. After the last they write `late`.
        self.reacting: list[str] = []
        self.late: dict[str, str] = {}
        self.unfinished: set[str] = set()
        self.troubles: tuple[Trouble, ...] = ()
        self.layouts, self.damage, self.drift = {"nova.instances": LAYOUT}, "", Drift((), ())
        replaced = {
            places: {"call": self._call, "run": self._react},
            tables: {"changes": lambda *_, **__: dict(self.tables), "layouts": lambda *_, **__: self.layouts},
            workers: {name: self._acting(name) for name in ("end", "start", "refresh", "drop_messages")},
            fitness.waiting: {"look": self._look},
            fitness.drift: {"look": AsyncMock(side_effect=lambda _: self.drift)},
            reactions: {"_PAUSE": 0.0},
            shelf: {
                "unfinished": AsyncMock(side_effect=lambda _: frozenset(self.unfinished)),
                "note_unfinished": AsyncMock(side_effect=lambda _, units: self.unfinished.update(["", *units])),
                "note_finished": AsyncMock(side_effect=lambda _: self.unfinished.clear()),
            },
        }
        replaced[tables]["put_back"] = self._put_tables_back
        replaced[workers] |= {
            "under_way": AsyncMock(side_effect=lambda *_: self.busy),
            "flush_caches": AsyncMock(),
            "upkeep_held": lambda *_: nullcontext(),
        }
        for module, names in replaced.items():
            for name, value in names.items():
                monkeypatch.setattr(module, name, value)

    def reset(self) -> resetting.Done:
        database: Any = SimpleNamespace(in_transaction=AsyncMock(side_effect=lambda work: work(None)))
        return asyncio.run(resetting._Reset(self.connection, database, self.baseline).run())

    def _acting(self, verb: str) -> AsyncMock:
        return AsyncMock(side_effect=lambda _, some: self.calls.extend(sorted(f"{verb} {one.unit}" for one in some)))

    async def _look(self, *_: object, **__: object) -> Report:
        return Report("compact", (), (), (), (), (), self.troubles)

    async def _call(self, _: object, some: Any, action: str, baseline_id: str, copies: Any) -> dict[str, Any]:
        for place in some:
            if action == "put_back" and place.name != self.silent:
                self.stores[place.name] = dict(copies[place.name].state)
        return {place.name: self.damage if action == "damage" else self.stores[place.name] for place in some}

    async def _react(self, _: object, node: str, calls: Any) -> list[str]:
        if self.reacting:
            return [self.reacting.pop(0)]
        self.tables, self.late = self.tables | self.late, {}
        return [""]

    def _put_tables_back(self, *_: object, **__: object) -> None:
        self.calls.append("tables")
        self.tables = {name: change for name, change in self.tables.items() if name == self.silent}
        self.busy = set()
        self.troubles = tuple(one for one in self.troubles if one.reason is not Reason.ENDPOINT_WRONG)


@pytest.fixture
def world(compact: Topology, monkeypatch: pytest.MonkeyPatch) -> World:
    return World(compact, monkeypatch)


def test_a_cloud_at_its_baseline_is_left_alone(world: World) -> None:
    assert world.reset().changed == ()
    assert world.calls == []


def test_an_idle_compute_counts_anew_and_one_with_work_is_restarted_without_its_messages(world: World) -> None:
    world.tables = {"nova.instances": "1 row"}
    assert world.reset().restarted == ()
    assert world.calls == ["tables", "refresh nova-compute"]
    world.calls, world.tables, world.busy = [], {"nova.instances": "1 row"}, {nova_compute.MANAGER}
    world.reset()
    assert world.calls == ["end nova-compute", "drop_messages nova-compute", "tables", "start nova-compute"]


def test_what_neutron_writes_long_after_the_data_is_back_is_put_back_too(world: World) -> None:
    world.tables, world.late = {"neutron.routers": "1 row"}, {"neutron.ports": "1 row"}
    world.reacting = ["an event", "", "the event that it has caused"]
    world.reset()
    assert (world.calls, world.tables, world.late) == (["tables", "tables"], {}, {})


def test_services_that_never_come_to_rest_fail_the_reset(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reactions, "_LIMIT", 0.0)
    world.tables, world.reacting = {"neutron.routers": "1 row"}, ["an event"]
    with pytest.raises(HalabError, match=r"to rest; saw: controller-1: an event; see \./halab logs controller-1"):
        world.reset()
    assert world.unfinished


def test_a_thread_of_neutron_is_busy_unless_it_waits_for_the_next_event() -> None:
    handling, receiving = "ovsdbapp.event.notify_loop", "ovsdbapp.backend.ovs_idl.connection.run"
    idle = [["threading.run", handling, "queue.get", "threading.wait"], [receiving, "ovs.poller.block"], ["other.run"]]
    assert neutron_events.busy(idle) == ""
    assert neutron_events.busy([*idle, [handling, "monitor.run", "queue.get"]]).endswith("in monitor.run")
    assert neutron_events.busy([*idle, [receiving, "ovs.db.idl.run"]]).endswith("in ovs.db.idl.run")
    assert neutron_events.busy([[handling]])


def test_only_bfd_between_gateway_chassis_is_waited_for() -> None:
    def tunnel(address: str, bfd: dict[str, str], status: dict[str, str]) -> list[Any]:
        return [["map", list(column.items())] for column in ({"remote_ip": address}, bfd, status)]

    peers, enabled = ["10.0.0.1", "10.0.0.2"], {"enable": "true"}
    decided = [
        tunnel("10.0.0.1", enabled, {"state": "up"}),
        tunnel("10.0.0.2", {}, {}),
        tunnel("10.0.0.9", enabled, {}),
    ]
    assert gateways.undecided(decided, peers) == ""
    assert "10.0.0.2 is not up" in gateways.undecided([tunnel("10.0.0.2", enabled, {"state": "init"})], peers)


@pytest.mark.parametrize("silent", ["nova.instances", "volumes on storage-1", "instances on compute-1"])
def test_a_step_that_silently_does_nothing_fails_the_reset_and_the_next_one_finishes_it(
    world: World, silent: str
) -> None:
    world.tables, world.silent = {"nova.instances": "1 row"}, silent
    world.stores |= {"volumes on storage-1": {"left": 1}, "instances on compute-1": {"left": 1}}
    with pytest.raises(
        HalabError, match=f"after 4 attempts its data still differs from the baseline: {silent}: [^;]*$"
    ):
        world.reset()
    assert world.unfinished
    world.silent = ""
    assert world.reset().restarted == ("cinder-volume", "nova-compute", "nova-scheduler")
    assert not world.unfinished


@pytest.mark.parametrize(
    ("harm", "reason"),
    [
        ({"troubles": (Trouble("glance is stopped", Reason.UNIT_STOPPED),)}, "it is not healthy: glance is stopped"),
        ({"power": {"compute-1": "shut off"}}, "it is not healthy: compute-1: shut off"),
        ({"drift": Drift(("nova.conf differs",), ())}, "it has drifted: nova.conf differs"),
        ({"drift": Drift((), ("compute-1 is silent",))}, "its drift is unknown: compute-1 is silent"),
        (
            {"layouts": {"nova.instances": LAYOUT, "nova.mine": LAYOUT}},
            "schema has changed: the table nova.mine is new",
        ),
        ({"layouts": {"nova.instances": replace(LAYOUT, key=())}}, "the table nova.instances is changed"),
        ({"damage": "the copy of a is gone"}, "the baseline is damaged: images on storage-1: the copy of a is gone"),
    ],
)
def test_a_cloud_that_cannot_be_reset_is_not_touched(world: World, harm: dict[str, object], reason: str) -> None:
    world.baseline.copies["images on storage-1"] = Copy({"a": 1})
    world.tables = {"nova.instances": "1 row"}
    vars(world).update(harm)
    with pytest.raises(UnfitError, match=reason):
        world.reset()
    assert (world.calls, world.unfinished) == ([], set())


@pytest.mark.parametrize("reason", [Reason.STARTING, Reason.NOT_REPORTING])
def test_a_service_that_is_only_late_is_waited_for(
    world: World, monkeypatch: pytest.MonkeyPatch, reason: Reason
) -> None:
    late, well = (Report("compact", (), (), (), (), (), troubles) for troubles in ((Trouble("late", reason),), ()))
    monkeypatch.setattr(fitness.waiting, "look", AsyncMock(side_effect=[late, late, well]))
    monkeypatch.setattr(fitness, "_PAUSE", 0.0)
    world.connection.kind.patience = lambda seconds: seconds
    world.tables = {"nova.instances": "1 row"}
    assert world.reset().changed == ("nova.instances",)


def test_a_baseline_from_before_a_node_was_added_is_not_used(world: World) -> None:
    del world.baseline.shape["node compute-1"]
    with pytest.raises(UnfitError, match="its stack has changed since the baseline was marked: node compute-1 is new"):
        world.reset()


def test_a_trouble_that_data_can_cause_is_put_back_and_the_reset_fails_if_it_stays(world: World) -> None:
    world.tables, world.troubles = {"keystone.endpoint": "1 row"}, (Trouble("wrong", Reason.ENDPOINT_WRONG),)
    assert "health" in world.reset().parts
    world.troubles = (Trouble("no valid host", Reason.NOT_BUILDING),)
    with pytest.raises(HalabError, match="its data is the baseline's, but it is not healthy: no valid host"):
        world.reset()


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["Bad Name"], "baseline: 'Bad Name': up to 63 of a-z"),
        (["--mark", "--list"], "only one of them can be given"),
        (["--yes"], "compact: not up"),
    ],
)
def test_bad_input_is_refused_in_one_line(arguments: list[str], said: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["reset", "--stack", "compact", *arguments]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line
