"""A cloud's whole life under the official Pulumi CLI, beside the embedded engine: the real program of real stacks.

The providers only take notes. Both engines do the same to the same resources, each in an order that the dependencies
allow.
"""

from __future__ import annotations

import json
import shutil
import signal
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from halab import children
from halab.components.variant import Variant
from halab.embedded.engine.events import Event, ResourceStarted, Summary
from halab.up.replace import scope
from tests.engine.cli import build, home
from tests.engine.noted_stack import Stack
from tests.engine.notes import Note

pytestmark = [*build.needed(), pytest.mark.long("engine"), pytest.mark.timeout(1800)]
_GONE, _MADE = ("delete",), ("create", "update")


@pytest.fixture(scope="module", autouse=True)
def installed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PULUMI_HOME", str(home.make(tmp_path_factory.mktemp("pulumi"))))
        yield


class Pair:
    """The same stack under each engine."""

    def __init__(self, folder: Path, name: str) -> None:
        self.cli, self.embedded = Stack(folder / "cli", name), Stack(folder / "embedded", name)

    def edit(self, path: Sequence[str], value: Any) -> None:
        for stack in (self.cli, self.embedded):
            stack.edit(path, value)

    def append(self, file: str, text: str) -> None:
        """To a file of the program, which is the pair's own from then on."""
        for stack in (self.cli, self.embedded):
            main = stack.project / "__main__.py"
            # a program runs with what lies beside it
            if main.is_symlink():
                main.write_text(_own(main).read_text())
            for top in (stack.project / "src", stack.project / "components"):
                if top.is_symlink():
                    shutil.copytree(_own(top), top, symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
            with (stack.project / file).open("a") as out:
                out.write(text)

    def up(self, target: Sequence[str] = (), replace: Sequence[str] = ()) -> list[Note]:
        """What was done by both, in the CLI's order."""
        before = resources(self.cli), resources(self.embedded)
        self.cli.notes.clear()
        self.embedded.done.clear()
        well(self.cli.cli().up(lambda event: None, target, replace))
        well(self.embedded.engine().up(target=target, replace=replace))
        done = self.cli.notes.read()
        assert Counter(done) == Counter(self.embedded.done)
        for stack, was, did in ((self.cli, before[0], done), (self.embedded, before[1], self.embedded.done)):
            assert disorder(did, was, resources(stack)) == []
        return done


def _own(link: Path) -> Path:
    """What a link led to, which it does no longer."""
    target = link.resolve()
    link.unlink()
    return target


def well(summary: Summary) -> None:
    assert summary.ok, summary.failures


def resources(stack: Stack) -> dict[str, dict[str, Any]]:
    """The state's resources by name; no other kind of resource has the name of one that notes can be of."""
    for file in (stack.workspace.checkpoint, stack.folder / "pulumi" / "halab" / f"{stack.name}.json"):
        if file.exists():
            found = json.loads(file.read_text())["checkpoint"]["latest"].get("resources") or []
            return {one["urn"].rpartition("::")[2]: one for one in found if one.get("custom")}
    return {}


def disorder(done: Sequence[Note], before: dict[str, dict[str, Any]], after: dict[str, dict[str, Any]]) -> list[str]:
    """What was undone after something it needed was, and what was done before."""
    found = []
    for operations, state, early in ((_GONE, before, True), (_MADE, after, False)):
        at = {name: place for place, (what, name) in enumerate(done) if what in operations}
        for name, place in at.items():
            for needed in (urn.rpartition("::")[2] for urn in state.get(name, {}).get("dependencies") or ()):
                if needed in at and (at[needed] < place) is early:
                    found.append(f"{operations[0]} {name} at {place}, {needed} at {at[needed]}")
    return found


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """One whose path is short enough for a socket's."""
    with tempfile.TemporaryDirectory(prefix="hl-") as name:
        yield Path(name)


@pytest.fixture(scope="module")
def pair(folder: Path) -> Pair:
    """The default stack, made from nothing. Each test goes on where the one before it left it."""
    made = Pair(folder / "d", "collapsed")
    assert {what for what, _ in made.up()} == {"create"}
    return made


def vms(done: Sequence[Note], what: str) -> set[str]:
    """The nodes whose VMs were made or deleted."""
    return {name.removesuffix("-domain") for one, name in done if one == what and name.endswith("-domain")}


def test_a_second_up_does_nothing(pair: Pair) -> None:
    assert pair.up() == []


def test_a_timer_is_told_to_those_that_keep_it(pair: Pair) -> None:
    pair.edit(("timers", "haproxy_check"), 9)
    assert {(what, name.partition("@")[0]) for what, name in pair.up()} == {("update", "haproxy.configure")}


def test_a_recipe_runs_again_where_it_ran(pair: Pair) -> None:
    pair.append("components/services/memcached/memcached.sh", "# another\n")
    assert {(what, name.partition(".")[0]) for what, name in pair.up()} == {("update", "memcached")}


def test_another_memory_rebuilds_the_vm_and_no_other(pair: Pair) -> None:
    pair.edit(("roles", "compute", "memory"), 896)
    done = pair.up()
    assert vms(done, "delete") == vms(done, "create") == {"compute-1"}
    # the cluster forgets the node first, and fencing of it pauses
    assert done.index(("delete", "pacemaker.push@controller-1")) < done.index(("delete", "compute-1-domain"))


def test_a_compute_comes_and_goes(pair: Pair) -> None:
    pair.edit(("roles", "compute", "count"), 2)
    done = pair.up()
    assert (vms(done, "create"), vms(done, "delete")) == ({"compute-2"}, set())
    pair.edit(("roles", "compute", "count"), 1)
    done = pair.up()
    assert (vms(done, "create"), vms(done, "delete")) == (set(), {"compute-2"})


def test_a_controller_is_replaced_while_the_cloud_works_on(pair: Pair) -> None:
    node = pair.cli.topology.node("controller-2")
    done = pair.up(scope(pair.cli.workspace, node), (f"{node.name}-root",))
    assert vms(done, "delete") == vms(done, "create") == {node.name}
    gone = done.index(("delete", "controller-2-domain"))
    # it stands by, then fencing pauses, then it goes
    assert done.index(("delete", "pacemaker.admit@controller-3")) < done.index(
        ("delete", "pacemaker.push@controller-1")
    )
    assert done.index(("delete", "pacemaker.push@controller-1")) < gone
    assert done.index(("delete", "rabbitmq.member@controller-3")) < gone


def test_three_controllers_become_five_and_three_again(pair: Pair) -> None:
    pair.edit(("roles", "controller", "count"), 5)
    done = pair.up()
    assert (vms(done, "create"), vms(done, "delete")) == ({"controller-4", "controller-5"}, set())
    pair.edit(("roles", "controller", "count"), 3)
    done = pair.up()
    assert (vms(done, "create"), vms(done, "delete")) == (set(), {"controller-4", "controller-5"})
    first = min(done.index(("delete", f"{name}-domain")) for name in ("controller-4", "controller-5"))
    assert done.index(("update", "pacemaker.push@controller-1")) < first


def test_a_refresh_finds_what_is_there_and_changes_nothing(pair: Pair) -> None:
    well(pair.cli.cli().refresh(lambda event: None))
    assert pair.up() == []


@pytest.mark.parametrize("blow", [signal.SIGINT, signal.SIGKILL], ids=["interrupted", "killed"])
def test_one_that_is_ended_half_way_goes_on_where_it_was(pair: Pair, blow: signal.Signals) -> None:
    pair.edit(("roles", "gateway", "memory"), 640 if blow is signal.SIGINT else 704)
    pair.cli.notes.clear()
    pair.cli.notes.flag("hold", "create", "gateway-1-domain")

    def end(event: Event) -> None:
        if isinstance(event, ResourceStarted) and event.op != "delete-replaced" and event.name == "gateway-1-domain":
            children.pass_on(blow)
            pair.cli.notes.flag("hold", "create", "gateway-1-domain", on=False)

    assert not pair.cli.cli().up(end).ok
    before = pair.cli.notes.read()
    assert ("create", "machine.ready@gateway-1") not in before
    well(pair.cli.cli().up(lambda event: None))
    assert ("create", "machine.ready@gateway-1") in pair.cli.notes.read()
    well(pair.embedded.engine().up())
    assert pair.up() == []


def test_a_failure_is_told_and_the_next_up_goes_on(pair: Pair) -> None:
    pair.edit(("roles", "storage", "memory"), 896)
    pair.cli.notes.flag("fail", "delete", "storage-1-domain")
    failed = pair.cli.cli().up(lambda event: None)
    assert [one.error for one in failed.failures] == ["delete storage-1-domain: fails, as the test wants it"]
    pair.cli.notes.flag("fail", "delete", "storage-1-domain", on=False)
    assert vms(pair.up(), "create") == {"storage-1"}


def test_after_a_destroy_nothing_is_left(pair: Pair) -> None:
    nodes = {node.name for node in pair.cli.topology.nodes}
    pair.cli.notes.clear()
    before = resources(pair.cli)
    well(pair.cli.cli().destroy(lambda event: None))
    done = pair.cli.notes.read()
    assert vms(done, "delete") == nodes
    assert disorder(done, before, {}) == []
    assert resources(pair.cli) == {}


@pytest.mark.parametrize("name", [str(variant) for variant in Variant if variant is not Variant.COLLAPSED])
def test_every_other_architecture_comes_changes_and_goes(name: str, folder: Path) -> None:
    pair = Pair(folder / name[0], name)
    made = pair.up()
    assert vms(made, "create") == {node.name for node in pair.cli.topology.nodes}
    pair.edit(("roles", "gateway", "memory"), 640)
    done = pair.up()
    assert vms(done, "delete") == vms(done, "create") == {"gateway-1"}
    assert pair.up() == []
    well(pair.cli.cli().destroy(lambda event: None))
    assert resources(pair.cli) == {}
