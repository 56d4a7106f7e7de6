"""The instance that a fault's clients ask: who runs it, and what is said of it afterwards."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.secrets import Secrets
from halab.errors import HalabError
from halab.fault.witness import Witness
from halab.stack.power import Vm
from halab.verify.client import User
from halab.verify.context import Context, Response
from tests.pure.test_scale import example


@dataclass(frozen=True)
class World(Context):
    """Two computes. `runs`: how many processes of the instance each has, None for one that does not answer; `now`: on
    which compute nova has it, and its boot id."""

    runs: dict[str, int | None] = field(default_factory=lambda: {"compute-1": 1, "compute-2": 0})
    vms: dict[str, Vm] = field(
        default_factory=lambda: {"compute-1": Vm("1", "running"), "compute-2": Vm("2", "running")}
    )
    now: dict[str, str] = field(default_factory=dict)

    async def http(self, method: str, host: str, port: int, path: str, **_: Any) -> Response:
        if path == "/boot-id":
            return Response(200, {}, self.now["boot_id"].encode())
        server = {"status": "ACTIVE", "OS-EXT-SRV-ATTR:host": self.now["host"]}
        return Response(200, {}, json.dumps({"server": server}).encode())


@pytest.fixture
def world(secrets: Secrets) -> World:
    async def run(node: str, script: str) -> str:
        assert "server=the-id" in script
        if (found := made.runs[node]) is None:
            raise HalabError(f"{node}: no answer")
        return f"{found}\n"

    made = World(example("instances"), run, secrets, Path("/nowhere"), now={"host": "compute-1", "boot_id": "first"})
    return made


@pytest.fixture
def witness(world: World) -> Witness:
    return Witness(User(world, "token"), "the-id", "172.20.1.130", "compute-1", "first", lambda: dict(world.vms))


def test_a_compute_that_does_not_answer_runs_what_it_ran_until_it_was_off(world: World, witness: Witness) -> None:
    assert asyncio.run(witness.look()) == ["compute-1"]
    world.runs.update({"compute-1": None, "compute-2": 1})
    assert asyncio.run(witness.look()) == ["compute-1", "compute-2"]
    world.vms["compute-1"] = Vm("", "shut off")
    assert asyncio.run(witness.look()) == ["compute-2"]
    world.vms["compute-1"] = Vm("3", "running")
    assert asyncio.run(witness.look()) == ["compute-2"]


@pytest.mark.parametrize(
    ("lost", "host", "boot_id", "well"),
    [
        ((), "compute-1", "first", True),
        ((), "compute-1", "second", False),
        (("compute-1",), "compute-2", "second", True),
        (("compute-1",), "compute-2", "first", False),
        (("compute-1",), "compute-2", "", False),
        (("compute-2",), "compute-1", "first", True),
    ],
)
def test_an_instance_boots_anew_when_its_compute_was_lost_and_only_then(
    world: World, witness: Witness, lost: tuple[str, ...], host: str, boot_id: str, well: bool
) -> None:
    world.now.update(host=host, boot_id=boot_id)
    answers, once = asyncio.run(witness.findings(lost))
    assert answers.ok is well, answers
    assert once.ok


def test_two_computes_that_ran_it_at_once_are_named(witness: Witness) -> None:
    witness.twice.add("compute-1 and compute-2")
    _, once = asyncio.run(witness.findings(()))
    assert (once.ok, once.evidence) == (False, "compute-1 and compute-2")


def test_after_each_fault_it_is_compared_with_how_the_one_before_left_it(world: World, witness: Witness) -> None:
    witness.twice.add("compute-1 and compute-2")
    world.now.update(host="compute-2", boot_id="second")
    asyncio.run(witness.findings(("compute-1",)))
    assert all(one.ok for one in asyncio.run(witness.findings(())))
    world.now.update(host="compute-1", boot_id="third")
    assert all(one.ok for one in asyncio.run(witness.findings(("compute-2",))))
