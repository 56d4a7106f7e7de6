"""Snapshots for real: VMs whose RAM and disk tell whether they fit each other; saved, damaged, brought back, forked.

The guests have no system, so no cluster and no SSH: what only a real cloud can tell is in the lab tier.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from halab import Cloud
from halab.embedded.providers.libvirt.host import Host
from halab.host.waiting import wait_for
from halab.snapshot import store
from halab.snapshot.live import Live
from halab.snapshot.storage import disks
from halab.stack import intent
from halab.stack.intent import Intent, Phase
from tests.engine.counting_vms import NODES, ROOT, Counting
from tests.engine.private_libvirt import needs_libvirt

pytestmark = [
    pytest.mark.early(1),
    pytest.mark.thorough,
    needs_libvirt,
    pytest.mark.timeout(600),
]


@pytest.fixture(scope="module")
def tiny() -> Iterator[Counting]:
    """A stack that is up and that each test leaves so."""
    with tempfile.TemporaryDirectory(prefix="hs") as folder:
        made = Counting(Path(folder))
        try:
            made.build()
            assert wait_for(lambda: min(made.counts().values()) > 5, 120), made.counts()
            yield made
        finally:
            assert made.hypervisor.remove() == []


def counting_on(stack: Counting, than: dict[str, int], limit: float = 120) -> bool:
    return wait_for(lambda: all(count > than[node] for node, count in stack.counts().items()), limit, interval=0.1)


def save(stack: Counting, name: str) -> None:
    done = stack.halab("snapshot", "save", name, "--as-it-is", "--stack", stack.stack)
    assert done.returncode == 0, done.stdout + done.stderr


def restore(stack: Counting, name: str) -> None:
    done = stack.halab("snapshot", "restore", name, "--stack", stack.stack, "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    assert json.loads(done.stdout)["ok"] is True


def test_a_saved_cloud_runs_on_and_each_save_adds_a_layer_to_its_disks(tiny: Counting) -> None:
    for number, name in enumerate(("first", "second"), start=1):
        before = tiny.counts()
        save(tiny, name)
        assert tiny.running() == NODES
        assert counting_on(tiny, before)
        assert tiny.hypervisor.fence.listening()
        assert intent.read(tiny.workspace.paths) is None
        chain = disks.chain(tiny.pool, "halab-tiny-controller-1.qcow2")
        assert len(chain) == number + 2
    folder = store.named(tiny.state, "tiny", "second").folder
    assert folder.stat().st_mode & 0o77 == 0
    assert not [path for path in folder.rglob("*") if path.stat().st_mode & 0o77 and path.parent == folder / "ram"]
    shared = (folder / "pool" / "base.raw").stat().st_ino
    assert shared == (tiny.pool / "base.raw").stat().st_ino, "nothing is copied"


def test_a_restored_cloud_is_where_it_was_and_can_be_saved_again(tiny: Counting) -> None:
    save(tiny, "there")
    saved = tiny.counts()
    # Further than they come from the restore's own end to the next look at them.
    assert counting_on(tiny, {node: count + 150 for node, count in saved.items()})
    later = tiny.counts()
    restore(tiny, "there")
    back = tiny.counts()
    assert all(back[node] < later[node] for node in NODES), (saved, later, back)
    assert counting_on(tiny, back)
    assert tiny.hypervisor.fence.listening()
    save(tiny, "again")
    assert counting_on(tiny, tiny.counts())
    restore(tiny, "there")
    assert counting_on(tiny, tiny.counts())


def kill_libvirtd(stack: Counting) -> None:
    for process in stack.hypervisor.processes():
        if process.role == "libvirtd":
            os.kill(process.pid, signal.SIGKILL)


@pytest.mark.long("engine")
def test_vms_that_outlived_their_libvirtd_come_back_with_the_disks_they_had(tiny: Counting) -> None:
    save(tiny, "earlier")
    assert counting_on(tiny, tiny.counts())
    for _ in range(2):
        kill_libvirtd(tiny)
        tiny.hypervisor.start()
    save(tiny, "later")
    assert counting_on(tiny, tiny.counts())
    restore(tiny, "later")
    assert counting_on(tiny, tiny.counts())


@pytest.mark.long("engine")
def test_ram_does_not_go_into_the_file_of_a_save_whose_libvirtd_died(tiny: Counting) -> None:
    name = "halab-tiny-controller-2"
    known = (tiny.hypervisor.paths.run / "libvirt" / "qemu" / f"{name}.xml").read_text()
    number = int(re.findall(r"<fdset index='([0-9]+)'", known)[0])
    with (tiny.folder / "old").open("w+b") as old:
        # as it is left: qemu has the file, and by what libvirt noted last its number is still to be given
        opened = {"fdset-id": number, "opaque": "libvirt-outgoing-migrate-fd"}
        command = json.dumps({"execute": "add-fd", "arguments": opened})
        monitor = ["virsh", "-c", tiny.hypervisor.uri, "qemu-monitor-command", "--pass-fds", str(old.fileno())]
        subprocess.run([*monitor, name, command], pass_fds=[old.fileno()], check=True)
    kill_libvirtd(tiny)
    intent.note(tiny.workspace.paths, Intent("save", str(tiny.folder / "cut"), Phase.SAVING, {}))
    save(tiny, "after")
    assert (tiny.folder / "old").stat().st_size == 0
    restore(tiny, "after")
    assert counting_on(tiny, tiny.counts())


def flip(path: Path) -> None:
    with path.open("r+b") as file:
        file.seek(path.stat().st_size // 2)
        byte = file.read(1)
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte[0] ^ 1]))


DAMAGES: dict[str, Callable[[Path], object]] = {
    "a flipped bit": lambda folder: flip(folder / "ram" / "controller-2.save"),
    "a file cut short": lambda folder: os.truncate(folder / "ram" / "controller-2.save", 1000),
    "a file that is gone": lambda folder: (folder / "state.json").unlink(),
    "a changed manifest": lambda folder: flip(folder / "manifest.json"),
}


def test_a_damaged_snapshot_is_refused_in_one_line_and_nothing_is_touched(tiny: Counting) -> None:
    save(tiny, "frail")
    folder = store.named(tiny.state, "tiny", "frail").folder
    whole = folder.with_name("whole")
    shutil.copytree(folder, whole)
    for what, damage in DAMAGES.items():
        shutil.rmtree(folder)
        shutil.copytree(whole, folder)
        damage(folder)
        before, pids = tiny.counts(), {one.pid for one in tiny.hypervisor.processes()}
        done = tiny.halab("snapshot", "restore", "frail", "--stack", "tiny")
        assert done.returncode == 1, what
        assert len(done.stderr.splitlines()) == 1, done.stderr
        assert "./halab snapshot rm frail --stack tiny" in done.stderr, what
        assert {one.pid for one in tiny.hypervisor.processes()} == pids, what
        assert counting_on(tiny, before), what
    assert tiny.halab("snapshot", "show", "frail", "--stack", "tiny").returncode == 1
    assert tiny.halab("snapshot", "rm", "frail", "--stack", "tiny").returncode == 0


def test_a_snapshot_whose_certificates_have_expired_is_refused_and_nothing_is_touched(tiny: Counting) -> None:
    seed = tiny.hypervisor.paths.keys / "seed.json"
    today = seed.read_text()
    seed.write_text(json.dumps({"seed": json.loads(today)["seed"], "made": "2020-01-01T00:00:00+00:00"}))
    save(tiny, "expired")
    seed.write_text(today)
    done = tiny.halab("snapshot", "restore", "expired", "--overcommit", "--stack", tiny.stack)
    assert done.returncode == 2
    assert "its certificates expired on 2022-04-04" in done.stderr
    assert (tiny.running(), seed.read_text()) == (NODES, today)
    assert tiny.halab("snapshot", "rm", "expired", "--stack", tiny.stack).returncode == 0


def test_after_its_hypervisor_and_all_it_kept_are_gone_a_cloud_comes_back(tiny: Counting) -> None:
    save(tiny, "outlives")
    count = tiny.counts()
    state, keys = tiny.workspace.checkpoint.read_text(), (tiny.hypervisor.paths.keys / "seed.json").read_text()
    tiny.workspace.checkpoint.unlink()
    for name in ("halab.json", "stack.yaml"):
        (tiny.hypervisor.paths.root / name).unlink()
    assert tiny.hypervisor.remove() == []
    restore(tiny, "outlives")
    assert tiny.running() == NODES
    assert counting_on(tiny, count)
    assert tiny.hypervisor.fence.listening()
    assert (tiny.hypervisor.paths.keys / "seed.json").read_text() == keys
    resources = [json.loads(text)["checkpoint"]["latest"]["resources"] for text in (state, tiny.state_text())]
    assert resources[0] == resources[1]
    record = tiny.workspace.record()
    assert record is not None
    assert (record.verified, dict(record.fenced)) == ("2026-01-01T00:00:00Z", {"a": 1.0})


@pytest.mark.long("engine")
@pytest.mark.parametrize("killed", [False, True])
def test_a_cloud_that_went_to_pieces_by_its_fence_proof_is_as_it_was_and_knows_of_it(
    tiny: Counting, killed: bool
) -> None:
    name = f"proof-{killed}".lower()
    save(tiny, name)
    count = tiny.counts()
    done = subprocess.run(
        [sys.executable, "-P", str(Path(__file__).with_name("in_pieces.py")), name, *(["killed"] if killed else [])],
        env=tiny.environment | {"PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'src'}"},
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == (-signal.SIGKILL if killed else 0), done.stderr
    if killed:
        assert tiny.running() == ()
        # whatever comes next finishes it first
        save(tiny, "next")
    assert tiny.running() == NODES
    assert counting_on(tiny, count)
    record = tiny.workspace.record()
    assert record is not None
    assert dict(record.fenced) == {"a": 1.0, "controller-1": 8.5}


def test_a_cloud_whose_bridge_was_deleted_comes_back_on_a_new_one(tiny: Counting) -> None:
    save(tiny, "bridged")
    bridge = tiny.workspace.topology.cloud.bridge
    subprocess.run([*tiny.hypervisor.inside(), "ip", "link", "delete", bridge], check=True)
    restore(tiny, "bridged")
    shown = subprocess.run([*tiny.hypervisor.inside(), "ip", "link", "show", "master", bridge], capture_output=True)
    assert len(re.findall(rb"^\d+: vnet", shown.stdout, re.MULTILINE)) == len(NODES)
    assert counting_on(tiny, tiny.counts())


def test_a_fork_lives_beside_its_original_and_goes_without_it(tiny: Counting) -> None:
    save(tiny, "origin")
    done = tiny.halab("fork", "tiny", "mine", "--snapshot", "origin", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    mine = Counting(tiny.folder, "mine")
    try:
        assert mine.running() == tiny.running() == NODES
        assert counting_on(mine, mine.counts())
        assert mine.hypervisor.fence.listening()
        mine.virsh("destroy", "halab-tiny-controller-1")
        assert mine.running() == NODES[1:]
        assert counting_on(tiny, tiny.counts())
        assert tiny.running() == NODES
        assert mine.workspace.topology.nodes == tiny.workspace.topology.nodes
        again = tiny.halab("fork", "tiny", "mine", "--snapshot", "origin")
        assert again.returncode == 2
        assert "exists" in again.stderr
        assert counting_on(mine, mine.counts())
    finally:
        assert mine.hypervisor.remove() == []
    assert counting_on(tiny, tiny.counts())


def test_a_save_that_cannot_be_written_leaves_the_cloud_running_and_nothing_else(tiny: Counting) -> None:
    folder = store.named(tiny.state, "tiny", "x").folder.parent
    names = sorted(path.name for path in folder.iterdir())
    tiny.virsh("suspend", "halab-tiny-controller-3")
    done = tiny.halab("snapshot", "save", "x", "--stack", "tiny")
    assert done.returncode == 2
    assert "controller-3 is paused" in done.stderr
    tiny.virsh("resume", "halab-tiny-controller-3")
    assert sorted(path.name for path in folder.iterdir()) == names
    assert counting_on(tiny, tiny.counts())


def test_vms_that_were_off_or_paused_are_so_after_a_save_and_a_restore(tiny: Counting) -> None:
    tiny.virsh("destroy", "halab-tiny-controller-2")
    tiny.virsh("suspend", "halab-tiny-controller-3")
    for action in (save, restore):
        action(tiny, "broken")
        states = [tiny.virsh("domstate", f"halab-tiny-{node}").strip() for node in NODES]
        assert states == ["running", "shut off", "paused"]
        tiny.virsh("start", "halab-tiny-controller-2")
        tiny.virsh("resume", "halab-tiny-controller-3")
    assert counting_on(tiny, tiny.counts())


def test_ctrl_c_is_heeded_when_nothing_that_was_begun_on_a_vm_is_under_way_any_more(tiny: Counting) -> None:
    """What undoes a save looks at what there is: a call that ends later would change it behind its back."""
    ended: list[str] = []
    given_up = threading.Event()

    def do(node: str, domain: Any) -> None:
        if node == NODES[0]:
            os.kill(os.getpid(), signal.SIGINT)
        given_up.wait(0.5)
        ended.append(domain.name())

    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    live = Live(host := Host(tiny.hypervisor.uri), tiny.workspace.topology.prefix, tiny.hypervisor.paths.pool)
    try:
        with pytest.raises(KeyboardInterrupt):
            live.each("waiting", NODES, do)
        assert sorted(ended) == [f"halab-tiny-{node}" for node in NODES]
    finally:
        given_up.set()
        signal.signal(signal.SIGINT, handler)
        host.close()


def test_what_there_is_is_listed_and_what_nobody_used_is_pruned(tiny: Counting) -> None:
    rows = json.loads(tiny.halab("snapshot", "list", "--json").stdout)
    assert {"first", "second"} <= {row["name"] for row in rows}
    assert all(row["bytes"] >= row["frees"] > 0 for row in rows)
    said = tiny.halab("snapshot", "prune", "--older-than", "0m", "--named")
    assert "first of tiny" in said.stdout
    assert "--yes" in said.stdout
    assert tiny.halab("snapshot", "prune", "--older-than", "0m", "--named", "--yes").returncode == 0
    assert store.every(tiny.state) == []
    assert counting_on(tiny, tiny.counts()), "its disks' layers are the cloud's too"


def test_a_handle_cuts_a_vm_s_link_powers_it_off_and_restores_it_from_another_thread(
    tiny: Counting, monkeypatch: pytest.MonkeyPatch
) -> None:
    def link() -> str:
        mac = tiny.virsh("domiflist", f"halab-tiny-{NODES[0]}").split()[-1]
        return tiny.virsh("domif-getlink", f"halab-tiny-{NODES[0]}", mac).split()[-1]

    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "tiny")
    with Cloud.attach("tiny", project=tiny.project, state=tiny.state) as cloud, ThreadPoolExecutor(1) as thread:
        node = cloud.node(NODES[0])
        thread.submit(cloud.snapshot, "handled", as_it_is=True).result()
        for up, state in ((False, "down"), (True, "up")):
            node.set_link(up=up)
            assert link() == state
        node.power_off()
        assert tiny.running() == NODES[1:]
        thread.submit(cloud.restore, "handled").result()
        assert node.power_state().runs
        cloud.delete_snapshot("handled")
