"""kill -9 of an up, a rebuild and a down at every point, and of libvirtd meanwhile: the rerun leaves nothing over.

After each rerun the hypervisor holds what the state says, one by one, and every command has run on the present disk.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import signal
import time
from contextlib import suppress

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.embedded.providers.libvirt.host import api
from halab.host.waiting import wait_for
from tests.engine import inventory
from tests.engine.crash_world import MACHINES, POOL
from tests.engine.private_libvirt import needs_libvirt
from tests.engine.support.crash_engine import SEED, World, made

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.timeout(600),
    needs_libvirt,
]
#: Kills of each kind of run, and of libvirtd; more of them than a test run has time for find what a change broke.
EACH, DAEMONS = int(os.environ.get("HALAB_TEST_KILLS", "4")), int(os.environ.get("HALAB_TEST_DAEMON_KILLS", "3"))
#: Every kind of run has more points than this.
REACHED = 60


def chosen(count: int, points: int, what: str) -> list[int]:
    """`count` of the points, ascending; the seed says which."""
    found = sorted(random.Random(f"{SEED} {what}").sample(range(1, points + 1), min(count, points)))
    print(f"HALAB_TEST_SEED={SEED} {what}: {found} of {points} points")
    return found


def test_a_run_that_is_killed_anywhere_goes_on_and_leaves_nothing_over(world: World) -> None:
    points = {
        "up": world.good("up")["points"],
        "rebuild": world.good("up", generation=2)["points"],
        "down": world.good("destroy")["points"],
    }
    plan = {what: chosen(EACH, count, what) for what, count in points.items()}
    began, killed = time.monotonic(), 0
    for number in range(EACH):
        running = MACHINES[0] if number % 3 == 0 else ""
        for what, generation in (("up", 1), ("rebuild", 2), ("down", 2)):
            run = "destroy" if what == "down" else "up"
            at = plan[what][number]
            done = world.do(run, generation=generation, running=running, at=at)
            # Commits that meet share a write, so that another run of the same may have fewer points.
            assert done["killed"] or done["points"] < at, (what, at, done)
            killed += done["killed"]
            # A rebuild is cut off between two things that only a look at what is there tells apart.
            look = ["refresh"] if what == "rebuild" else []
            world.good(*look, run, generation=generation, running=running)
            world.check(up=what != "down")
            assert what == "down" or not made(world.good("up", generation=generation, running=running))
    print(f"{killed} kills at {3 * EACH} points: {time.monotonic() - began:.1f} s")
    assert killed >= 0.8 * 3 * EACH


@pytest.mark.parametrize("number", range(DAEMONS))
def test_a_libvirtd_that_is_killed_anywhere_is_started_again_and_nothing_is_left_over(
    world: World, number: int
) -> None:
    random_ = random.Random(f"{SEED} libvirtd {number}")
    what = ("up", "rebuild", "down")[number % 3]
    generation = 1 + (what == "rebuild")
    running = MACHINES[0] if number % 2 == 0 else ""
    if what != "up":
        world.good("up", running=running)
    at, delay = random_.randrange(1, REACHED), random_.choice([0, 0.005, 0.3]) * random_.random()
    run, daemon = "destroy" if what == "down" else "up", world.libvirtd()
    done = world.do(run, generation=generation, running=running, at=at, daemon=daemon, delay=delay)
    assert done["points"] >= at, (what, at, done)
    print(f"HALAB_TEST_SEED={SEED} {what}: {world.died}, {delay:.3f} s later")
    world.hypervisor.start()
    assert world.libvirtd() != daemon
    world.good("refresh", run, generation=generation, running=running)
    world.check(up=what != "down")
    world.good("destroy")
    world.check(up=False)


def test_a_libvirtd_that_is_killed_while_it_starts_a_network_leaves_no_bridge_in_the_way(world: World) -> None:
    for delay in (0.004, 0.02):
        done = world.do("up", only="before virNetwork.create", at=1, daemon=world.libvirtd(), delay=delay)
        assert any("went away" in line for line in done["failures"]), done
        world.hypervisor.start()
        world.good("refresh", "up")
        world.check(up=True)
        world.good("destroy")


def test_only_what_was_removed_behind_our_back_is_made_again(world: World) -> None:
    world.good("up", running="a")
    before, disks = inventory.real(world.hypervisor), world.hypervisor.paths.pool / POOL
    connection = api().open(world.hypervisor.uri)
    connection.lookupByName("b").undefine()
    connection.close()
    kept = (disks / "b.qcow2").stat().st_ino
    # Its steps run again where they are: its disk is what it was, so nobody else is told of a new machine.
    assert made(world.good("refresh", "up", running="a")) == {"b-domain": "create", "b-inside": "replace"}
    assert (disks / "b.qcow2").stat().st_ino == kept
    world.check(up=True)
    (disks / "a.qcow2").unlink()
    changes = made(world.good("refresh", "up", running="a"))
    assert changes == {"a-root": "replace", "a-domain": "replace", "a-inside": "replace", "a-member": "replace"}
    world.check(up=True)
    assert inventory.real(world.hypervisor) == before
    world.good("destroy")


def test_a_vm_that_stands_still_is_resumed_and_one_whose_seed_is_junk_is_another(world: World) -> None:
    world.good("up", running="a")
    before = inventory.real(world.hypervisor)
    connection = api().open(world.hypervisor.uri)
    # as qemu does when the file system under a disk is full
    connection.lookupByName("a").suspend()
    assert made(world.good("refresh", "up", running="a")) == {"a-domain": "update"}
    assert connection.lookupByName("a").state()[0] == api().VIR_DOMAIN_RUNNING
    connection.close()
    os.truncate(world.hypervisor.paths.pool / POOL / "b-seed.iso", 5000)
    parts = ("b-seed", "b-root", "b-domain", "b-inside", "b-member")
    assert made(world.good("refresh", "up", running="a")) == dict.fromkeys(parts, "replace")
    world.check(up=True)
    assert inventory.real(world.hypervisor) == before
    world.good("destroy")


def test_after_a_reboot_of_the_host_everything_is_there_again(world: World) -> None:
    world.good("up", running="a")
    before = inventory.real(world.hypervisor)
    reboot(world.hypervisor)
    world.hypervisor.start()
    assert made(world.good("refresh", "up", running="a")) == {"a-domain": "update"}
    world.check(up=True)
    assert inventory.real(world.hypervisor) == before
    world.good("destroy")


def reboot(hypervisor: Hypervisor) -> None:
    """Ends everything of the stack without warning; /run is empty, and the boot is another."""
    for process in hypervisor.processes():
        with suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGKILL)
    assert wait_for(lambda: not hypervisor.processes(), 60)
    shutil.rmtree(hypervisor.paths.run)
    record = hypervisor.paths.root / "namespaces.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | {"boot": "another"}))
