"""The embedded hypervisor for real: daemons, namespaces, VMs, fencing; on this host, as root."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from halab import syscalls
from halab.backend.hypervisor import (
    INSIDE_POOL,
    Fence,
    FenceConfig,
    FenceGroup,
    Hypervisor,
    HypervisorError,
    Paths,
)
from halab.backend.hypervisor.daemons import answers
from halab.children import which
from halab.embedded.providers.libvirt.host import api, define
from halab.host.processes import Process
from halab.host.waiting import wait_for
from tests.engine.private_libvirt import needs_libvirt
from tests.engine.support.hypervisor import (
    ADDRESS,
    BRIDGE,
    DOMAIN,
    GUEST,
    NETWORK,
    fence_xvm,
    guest_on_the_bridge,
    one,
    with_vm,
)
from tests.learned import hand_on

pytestmark = [pytest.mark.thorough, needs_libvirt]


@pytest.fixture
def tmp_path() -> Iterator[Path]:
    """Short enough for sockets, however many runs pytest has numbered."""
    with tempfile.TemporaryDirectory(prefix="hl") as folder:
        yield Path(folder)


@pytest.fixture
def stack(tmp_path: Path) -> Iterator[Callable[[str], Hypervisor]]:
    """Makes hypervisors that are removed, whatever happened, and leave nothing."""
    hand_on(tmp_path)
    with ExitStack() as cleanup:

        def make(name: str) -> Hypervisor:
            hypervisor = Hypervisor(name, tmp_path, kvm=False)
            cleanup.callback(hypervisor.remove)
            return hypervisor

        yield make


def running(hypervisor: Hypervisor) -> bool:
    return answers(hypervisor.paths.socket, 10.0)


def kill(process: Process) -> None:
    fd = syscalls.pidfd_open(process.pid)
    os.kill(process.pid, signal.SIGKILL)
    assert wait_for(lambda: not alive(process), 60), f"{process.role} survived SIGKILL"
    os.close(fd)


def alive(process: Process) -> bool:
    """Unlike `running`, this stays true while an exiting process still has its sockets."""
    try:
        fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    except FileNotFoundError, ProcessLookupError:
        return False
    return fields[0] != "Z" and int(fields[19]) == process.started


def host_state() -> set[tuple[str, object]]:
    """What a hypervisor could leave on the host."""
    found: dict[str, Iterable[object]] = {
        "link": (entry.name for entry in Path("/sys/class/net").iterdir()),
        "mount": Path("/proc/self/mountinfo").read_text().splitlines(),
        "run": [n for n in os.listdir("/run") if "virt" in n],
        "/dev/kvm": [mode("/dev/kvm")],
    }
    return {(kind, one) for kind, seen in found.items() for one in seen}


def mode(path: str) -> int | None:
    return os.stat(path).st_mode if os.path.exists(path) else None


def test_a_vm_runs_unprivileged_and_removing_the_hypervisor_leaves_the_host_as_it_was(
    stack: Callable[[str], Hypervisor],
) -> None:
    before = host_state()
    hypervisor = stack("alone")
    hypervisor.start()
    domain = with_vm(hypervisor)
    assert running(hypervisor)
    assert {process.role for process in hypervisor.processes()} == {"holder", "virtlogd", "libvirtd", "qemu:tiny"}
    daemons = [process.pid for process in hypervisor.processes() if process.role != "qemu:tiny"]
    pages = sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in daemons)
    assert pages * os.sysconf("SC_PAGE_SIZE") < 80 * 2**20
    qemu = one(hypervisor, "qemu:tiny")
    uid = next(line.split()[1] for line in Path(f"/proc/{qemu.pid}/status").read_text().splitlines() if "Uid:" in line)
    assert uid != "0"
    assert os.sched_getscheduler(qemu.pid) == os.SCHED_BATCH
    assert BRIDGE not in {entry.name for entry in Path("/sys/class/net").iterdir()}
    assert (hypervisor.paths.log / "qemu" / "tiny-console.log").exists()
    assert domain.isActive()
    assert hypervisor.remove() == []
    assert hypervisor.processes() == []
    assert not alive(qemu)
    assert not hypervisor.paths.root.exists()
    assert host_state() - before == set()


def test_leftovers_name_what_is_left(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("named")
    assert hypervisor.leftovers() == []
    hypervisor.start()
    with_vm(hypervisor)
    text = "\n".join(hypervisor.leftovers())
    for expected in ("(libvirtd)", "(qemu:tiny)", "network namespace", f"link {BRIDGE}", "domain ", "network "):
        assert expected in text
    assert hypervisor.stop() == []
    text = "\n".join(hypervisor.leftovers())
    assert "process" not in text
    assert "namespace" not in text
    assert "tiny.xml" in text


def test_start_and_stop_may_be_repeated(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("again")
    assert hypervisor.stop() == []
    hypervisor.start()
    first = {process.pid for process in hypervisor.processes()}
    hypervisor.start()
    assert {process.pid for process in hypervisor.processes()} == first
    assert hypervisor.stop() == []
    assert hypervisor.stop() == []
    hypervisor.start()
    assert running(hypervisor)


def test_domains_survive_a_stop(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("kept")
    hypervisor.start()
    identity = with_vm(hypervisor).UUIDString()
    hypervisor.stop()
    hypervisor.start()
    connection = api().open(hypervisor.uri)
    domain = connection.lookupByName("tiny")
    assert domain.UUIDString() == identity
    assert not domain.isActive()


@pytest.mark.parametrize("victims", [["libvirtd"], ["virtlogd"], ["holder"], ["holder", "libvirtd", "virtlogd"]])
def test_start_heals_what_was_killed_and_the_vm_runs_on(stack: Callable[[str], Hypervisor], victims: list[str]) -> None:
    hypervisor = stack("healed")
    hypervisor.start()
    with_vm(hypervisor)
    qemu = one(hypervisor, "qemu:tiny")
    for victim in victims:
        kill(one(hypervisor, victim))
    hypervisor.start()
    assert running(hypervisor)
    assert one(hypervisor, "qemu:tiny").pid == qemu.pid
    assert len({process.netns for process in hypervisor.processes()}) == 1
    connection = api().open(hypervisor.uri)
    assert connection.lookupByName("tiny").isActive()
    assert connection.networkLookupByName("lab").isActive()
    assert hypervisor.remove() == []


def test_start_heals_after_everything_was_killed(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("dead")
    hypervisor.start()
    domain = with_vm(hypervisor)
    domain.connect().networkLookupByName("lab").setAutostart(1)
    for process in hypervisor.processes():
        kill(process)
    assert hypervisor.processes() == []
    hypervisor.start()
    assert not list((hypervisor.paths.run / "libvirt" / "qemu").glob("*.xml"))
    connection = api().open(hypervisor.uri)
    again = connection.lookupByName("tiny")
    assert not again.isActive()
    assert connection.networkLookupByName("lab").isActive()
    again.create()
    assert again.isActive()


def test_a_libvirtd_that_hangs_is_replaced(stack: Callable[[str], Hypervisor], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("halab.backend.hypervisor.hypervisor._HUNG", 1.0)
    hypervisor = stack("hung")
    hypervisor.start()
    hung = one(hypervisor, "libvirtd").pid
    os.kill(hung, signal.SIGSTOP)
    hypervisor.start()
    assert running(hypervisor)
    assert one(hypervisor, "libvirtd").pid != hung


@pytest.mark.long("engine")
def test_a_qemu_that_never_says_what_it_can_do_is_asked_anew(
    stack: Callable[[str], Hypervisor], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.backend.hypervisor.hypervisor.LEARN_LIMIT", 20.0)
    hypervisor = stack("mute")
    shutil.rmtree(hypervisor.paths.cache)
    frozen: list[Process] = []

    def freeze() -> bool:
        for process in hypervisor.processes():
            if "-machine" in process.argv:
                os.kill(process.pid, signal.SIGSTOP)
                frozen.append(process)
        return bool(frozen)

    with ThreadPoolExecutor() as pool:
        caught = pool.submit(wait_for, freeze, 60.0)
        hypervisor.start()
        assert caught.result()
    assert not any(map(alive, frozen))
    with_vm(hypervisor)


def test_stop_ends_what_is_left_of_a_killed_hypervisor(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("half")
    hypervisor.start()
    with_vm(hypervisor)
    qemu = one(hypervisor, "qemu:tiny")
    for role in ("holder", "libvirtd", "virtlogd"):
        kill(one(hypervisor, role))
    os.kill(qemu.pid, signal.SIGSTOP)
    assert hypervisor.remove() == []
    assert not alive(qemu)


def test_processes_whose_folders_were_deleted_are_found_and_ended(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("deleted")
    hypervisor.start()
    old = one(hypervisor, "libvirtd").pid
    subprocess.run(["rm", "-rf", str(hypervisor.paths.root)], check=True)
    assert one(hypervisor, "libvirtd").pid == old
    hypervisor.start()
    assert one(hypervisor, "libvirtd").pid != old
    assert running(hypervisor)


def test_two_stacks_live_side_by_side_with_the_same_names_and_addresses(stack: Callable[[str], Hypervisor]) -> None:
    left, right = stack("left"), stack("right")
    for hypervisor in (left, right):
        hypervisor.start()
        with_vm(hypervisor)
    assert one(left, "qemu:tiny").netns != one(right, "qemu:tiny").netns
    assert left.remove() == []
    assert running(right)
    connection = api().open(right.uri)
    assert connection.lookupByName("tiny").isActive()


ENTERS = f"""
import socket, sys
from pathlib import Path
from halab.backend.hypervisor import Hypervisor
Hypervisor("entered", Path(sys.argv[1])).enter_thread()
for address in ("{ADDRESS}", "127.0.0.1"):
    with socket.create_server((address, 0)) as server, socket.create_connection(server.getsockname()):
        print(address)
"""


def test_a_process_that_enters_reaches_the_stacks_addresses(stack: Callable[[str], Hypervisor], tmp_path: Path) -> None:
    hypervisor = stack("entered")
    hypervisor.start()
    with_vm(hypervisor)
    done = subprocess.run(
        [sys.executable, "-c", ENTERS, str(tmp_path)],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    )
    assert done.stderr == ""
    assert done.stdout.split() == [ADDRESS, "127.0.0.1"]
    with pytest.raises(OSError, match="assign"), socket.create_server((ADDRESS, 0)):
        pass


def test_a_process_left_in_the_network_namespace_is_reported(stack: Callable[[str], Hypervisor]) -> None:
    hypervisor = stack("visited")
    hypervisor.start()
    holder = one(hypervisor, "holder")
    with subprocess.Popen(["nsenter", "-t", str(holder.pid), "-n", "sleep", "600"]) as visitor:
        try:
            assert wait_for(lambda: os.stat(f"/proc/{visitor.pid}/ns/net").st_ino == holder.netns, 60)
            assert hypervisor.stop() == [
                f"process {visitor.pid} (sleep) still uses the stack's network namespace",
            ]
        finally:
            visitor.kill()


def test_a_stack_that_does_not_run_cannot_be_entered(stack: Callable[[str], Hypervisor]) -> None:
    with pytest.raises(HypervisorError, match="hypervisor of stack absent is not running"):
        stack("absent").enter_thread()


@pytest.mark.skipif(not which("fence_xvm"), reason="needs fence_xvm, which ./halab test brings")
def test_a_stack_fences_its_own_vm_only_with_its_own_key_and_only_for_whom_it_may(
    stack: Callable[[str], Hypervisor], tmp_path: Path
) -> None:
    hypervisor = stack("fenced")
    hypervisor.start()
    domain = with_vm(hypervisor)
    guest = guest_on_the_bridge(hypervisor)
    groups = (FenceGroup("mine", (GUEST,), ("tiny", domain.UUIDString())),)
    hypervisor.start_fence(FenceConfig(BRIDGE, os.urandom(512), groups))
    key = hypervisor.fence.key_file
    assert oct(key.stat().st_mode)[-3:] == "600"

    wrong = tmp_path / "wrong"
    wrong.write_bytes(os.urandom(512))
    assert fence_xvm(guest, wrong, "-H", "tiny", "-o", "off", limit=6).returncode != 0
    assert domain.isActive()

    done = fence_xvm(guest, key, "-H", "tiny", "-o", "off")
    assert done.returncode == 0, done.stderr
    assert not domain.isActive()
    assert fence_xvm(guest, key, "-H", "tiny", "-o", "on").returncode == 0
    assert domain.isActive()

    kill(one(hypervisor, "libvirtd"))
    kill(one(hypervisor, "fence_virtd"))
    hypervisor.start()
    assert fence_xvm(guest, key, "-H", "tiny", "-o", "off").returncode == 0

    stranger = (FenceGroup("others", ("198.18.70.9",), ("tiny", domain.UUIDString())),)
    hypervisor.start_fence(FenceConfig(BRIDGE, key.read_bytes(), stranger))
    refused = fence_xvm(guest, key, "-H", "tiny", "-o", "on", limit=6)
    assert refused.returncode != 0
    hypervisor.stop_fence()
    assert not key.exists()
    assert [process for process in hypervisor.processes() if process.role == "fence_virtd"] == []
    assert hypervisor.remove() == []


@pytest.mark.skipif(not which("fence_xvm"), reason="needs fence_xvm, which ./halab test brings")
def test_a_fence_daemon_on_the_host_reaches_a_libvirtd_by_its_uri(
    stack: Callable[[str], Hypervisor], tmp_path: Path
) -> None:
    hypervisor = stack("system")
    hypervisor.start()
    domain = with_vm(hypervisor)
    guest = guest_on_the_bridge(hypervisor)
    fence = Fence(Paths.of("other", tmp_path), hypervisor.uri)
    fence.configure(FenceConfig(BRIDGE, os.urandom(512), (FenceGroup("mine", (GUEST,), ("tiny",)),)))
    # the host's own mounts, and only the bridge's network
    fence.start(["nsenter", "--target", str(one(hypervisor, "holder").pid), "--net", "--"])
    try:
        assert [process.role for process in fence.processes()] == ["fence_virtd"]
        done = fence_xvm(guest, fence.key_file, "-H", "tiny", "-o", "off")
        assert done.returncode == 0, done.stdout + done.stderr
        assert not domain.isActive()
    finally:
        fence.remove()
    assert fence.processes() == []
    assert not fence.key_file.exists()


def test_a_vm_with_a_disk_on_a_base_image_in_the_pool_may_write_it(stack: Callable[[str], Hypervisor]) -> None:
    """The overlay is handed to qemu's user and back; the base, read by every VM, stays readable."""
    hypervisor = stack("disks")
    hypervisor.start()
    base, overlay = hypervisor.paths.pool / "base.qcow2", hypervisor.paths.pool / "vm.qcow2"
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", str(base), "8M"], check=True)
    inside = INSIDE_POOL / base.name
    command = ["qemu-img", "create", "-q", "-u", "-f", "qcow2", "-F", "qcow2", "-b", str(inside), str(overlay), "8M"]
    subprocess.run(command, check=True)
    base.chmod(0o600)
    overlay.chmod(0o600)
    disk = f"""<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
      <source file='{INSIDE_POOL / overlay.name}'/><target dev='vda' bus='virtio'/></disk>"""
    connection = api().open(hypervisor.uri)
    connection.networkDefineXML(NETWORK).create()
    domain = define(connection, DOMAIN.replace("<devices>", "<devices>" + disk))
    domain.create()
    assert domain.isActive()
    assert overlay.stat().st_uid != 0
    domain.destroy()
    assert overlay.stat().st_uid == 0
