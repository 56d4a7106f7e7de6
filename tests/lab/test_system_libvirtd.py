"""A stack on the libvirtd of its host, which others use too: up, mended, saved, brought back, down.

One story, in order, on VMs that have no steps; with the official Pulumi CLI, as such a host has it.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.backend.hypervisor.links import links
from halab.components.cluster import fencing
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.host.probe import virt_type
from halab.host.waiting import wait_for
from tests.engine.cli import build, home
from tests.lab.support.clocks import worst_errors
from tests.lab.support.system_libvirtd import FILE, SystemTrial
from tests.lab.system_libvirtd import system_libvirtd
from tests.lab.trial import ALL, LIMIT, ONE_NODE, ROOT, STACK, UP
from tests.learned import LACKING, hand_on

pytestmark = [
    pytest.mark.thorough,
    # Restoring VMs can halt a virtual host for seconds, which would cost a cloud of containers its database. So this
    # runs first, beside the stock host, whose clock counts instructions, and beside the rack, which has no services.
    pytest.mark.early(2),
    pytest.mark.timeout(900),
    pytest.mark.skipif(
        os.geteuid() != 0 or bool(LACKING), reason=f"needs root and what `halab doctor` installs; missing: {LACKING}"
    ),
]
#: Of somebody else, in the way of nothing.
FOREIGN = """
<network><name>lab</name><bridge name='virbr77'/><dns enable='no'/><ip address='192.168.77.1' prefix='24'/></network>
"""
#: Of somebody else, named as the stack's first VM.
NAMESAKE = """
<domain type='qemu'><name>halab-bare-controller-1</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os></domain>
"""


@pytest.fixture(scope="module")
def stack(request: pytest.FixtureRequest) -> Iterator[SystemTrial]:
    """One that is not up yet, on a host that others use too. Only the long tests need more than one VM."""
    has_long_tests = any(test.get_closest_marker("long") for test in request.session.items if test.path == request.path)
    with tempfile.TemporaryDirectory(prefix="hl") as name:
        folder = Path(name)
        hand_on(folder / "s")
        with system_libvirtd(folder / "host", kvm=virt_type(folder / "s").kvm) as inside:
            made = SystemTrial(folder, inside, STACK if has_long_tests else ONE_NODE)
            if not build.reason():
                made.environment["PULUMI_HOME"] = str(home.make(folder / "pulumi"))
            made.environment |= {"PULUMI_DIY_BACKEND_GZIP": "true", "SSH_AUTH_SOCK": str(folder / "dead")}
            made.define(FOREIGN, "net-define")
            made.virsh("net-start", "lab")
            yield made


def test_what_bears_a_name_of_the_stack_s_is_an_error_and_nothing_is_made(stack: SystemTrial) -> None:
    stack.define(NAMESAKE)
    before = stack.kept()
    said = stack.run(*UP, code=2)
    assert "domain halab-bare-controller-1: exists on qemu:///system and is not this stack's" in said
    assert "nothing was created" in said
    assert stack.kept() == before
    assert not stack.root.exists()
    stack.virsh("undefine", "halab-bare-controller-1")


def test_it_comes_up_beside_what_is_there_and_a_second_up_changes_nothing(stack: SystemTrial) -> None:
    began = time.monotonic()
    steps = stack.steps()
    assert {f"VM {node}" for node in stack.nodes} < set(steps)
    assert len(steps) > 10 or len(stack.nodes) == 1
    print(f"[lab] up on a system libvirtd: {time.monotonic() - began:.1f} s")
    assert stack.running() == stack.nodes
    assert stack.kept()[1:] == (["halab-bare-cloud", "halab-bare-outer", "lab"], ["halab-bare"])
    assert stack.hypervisor.fence.listening()
    assert stack.steps() == []
    (row,) = (one for one in json.loads(stack.halab("list", "--json"))["stacks"] if one["name"] == "bare")
    assert json.loads((stack.root / "halab.json").read_text())["engine"] == ("embedded" if build.reason() else "cli")
    assert row["running"] == len(stack.nodes)
    assert (row["hypervisor"], row["file"]) == ("qemu:///system", str(stack.project / FILE))


def pulumi(stack: SystemTrial, line: str, code: int = 0, **settings: str) -> str:
    """The official CLI without ./halab, on the backend in the state folder."""
    environment = stack.environment | settings
    backend = Path(environment["HALAB_STATE"], "pulumi")
    backend.mkdir(parents=True, exist_ok=True)
    environment |= {"PULUMI_BACKEND_URL": f"file://{backend}", "PULUMI_SKIP_UPDATE_CHECK": "true"}
    environment = {"PULUMI_CONFIG_PASSPHRASE": (stack.state / "passphrase").read_text().strip()} | environment
    for unwanted in ("PULUMI_DIY_BACKEND_GZIP", "SSH_AUTH_SOCK"):
        del environment[unwanted]
    cli = [f"{environment['PULUMI_HOME']}/bin/pulumi", "--cwd", str(stack.project), *line.split(), "--non-interactive"]
    done = subprocess.run([*stack.inside, *cli], env=environment, capture_output=True, text=True, timeout=LIMIT)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_a_second_user_who_takes_the_name_is_refused_and_deletes_nothing_with_down(stack: SystemTrial) -> None:
    before, described = (stack.kept(), stack.ids(), sorted(stack.pool.iterdir())), (stack.project / FILE).read_text()
    theirs = {"HALAB_STATE": str(stack.state.with_name("theirs")), "PULUMI_CONFIG_PASSPHRASE": "their own"}
    pulumi(stack, "stack init bare", **theirs)
    for command in ("preview -s bare", "up -s bare --yes --skip-preview"):
        assert "a cloud of this name exists on qemu:///system" in pulumi(stack, command, 1, **theirs)
    assert "take another name" in stack.run(*UP, code=2, **theirs)
    said = stack.run("down", **theirs)
    assert "not removed, since it is not this stack's: pool halab-bare (of another cloud with the same name)" in said
    (stack.project / FILE).write_text(described)
    assert (stack.kept(), stack.ids(), sorted(stack.pool.iterdir())) == before
    assert len(list(stack.host.glob("var/log/libvirt/qemu/halab-bare-*-console.log"))) == len(stack.nodes)


def test_a_second_copy_is_refused_in_a_line_that_says_how_to_have_another(stack: SystemTrial) -> None:
    (line,) = stack.halab("fork", "bare", "mine", code=2).splitlines()
    assert "the addresses of a fork would clash with the original's" in line
    assert "./halab new mine --variant collapsed" in line


def test_networks_that_were_taken_away_come_back_under_the_vms_that_run(stack: SystemTrial) -> None:
    before = stack.ids()
    bridge = stack.virsh("net-info", "halab-bare-cloud").split("Bridge:")[1].split()[0]
    subprocess.run([*stack.inside, "ip", "link", "delete", bridge], check=True)
    stack.virsh("net-undefine", "halab-bare-outer")
    stack.virsh("net-destroy", "halab-bare-outer")
    said = stack.run(*UP)
    assert "hypervisor: qemu:///system" in said
    damage = f"had lost its bridge, had {len(stack.nodes)} of its nodes' interfaces off its bridge"
    assert f"halab-bare-cloud {damage}: repaired" in said
    assert "network halab-bare-outer was undefined, was stopped: repaired" in said
    assert stack.ids() == before
    assert len(links(stack.inside, "master", bridge)) == len(stack.nodes)
    assert stack.hypervisor.fence.listening()


def test_it_is_saved_and_brought_back_with_its_vms_where_they_were(stack: SystemTrial) -> None:
    began = time.monotonic()
    for node in stack.nodes:
        stack.wait_for_sshd(node)
        assert wait_for(lambda node=node: stack.ssh(node, "touch /run/before").returncode == 0, LIMIT)  # type: ignore[misc]
    print(f"[lab] login to all VMs: after {time.monotonic() - began:.1f} s more")
    (stack.pool / "mine.iso").write_text("somebody else's")
    stack.run("snapshot", "save", "there", "--as-it-is")
    assert stack.ssh(stack.nodes[0], "touch /run/after").returncode == 0
    stack.run("snapshot", "restore", "there")
    addresses = [node.ip for node in derive(load(stack.project, "bare")).nodes]
    assert max(worst_errors(stack.inside, addresses, seconds=0)) < 0.25
    for node in stack.nodes:
        assert stack.ssh(node, "test -e /run/before -a ! -e /run/after").returncode == 0, node
    assert stack.hypervisor.fence.listening()
    assert stack.steps() == []
    (row,) = json.loads(stack.halab("snapshot", "list", "--json"))
    assert (row["name"], row["cloud"], row["vms"], row["damaged"]) == ("there", "bare", len(stack.nodes), "")
    assert (stack.pool / "mine.iso").read_text() == "somebody else's"
    (stack.pool / "mine.iso").unlink()


@pytest.mark.long("engine")
def test_a_second_cloud_comes_up_beside_it_and_each_fences_its_own_vms(stack: SystemTrial) -> None:
    shutil.copy(stack.project / FILE, stack.project / FILE.replace("bare", "other"))
    stack.halab(*UP, "--stack", "other")
    for idle in ALL[1:]:
        stack.virsh("suspend", f"halab-other-{idle}")
    for name in ("bare", "other"):
        victim, port = f"halab-{name}-controller-3", fencing.port(derive(load(stack.project, name)))
        key = (stack.state / "stacks" / name / "keys/fence_xvm.key").read_bytes()
        fence = f"cat >/run/key && fence_xvm -k /run/key -p {port} -o off -H {victim}"
        line = [*stack.inside, str(ROOT / "halab"), "ssh", "--stack", name, ALL[0], "--", fence]
        # again and again, until the VM has booted
        assert wait_for(lambda: not subprocess.run(line, input=key, env=stack.environment).returncode, 300, interval=5)  # noqa: B023
        assert stack.virsh("domstate", victim).strip() == "shut off"
    stack.halab("down", "--stack", "other")
    stack.virsh("start", "halab-bare-controller-3")
    assert stack.hypervisor.fence.listening()


def test_a_paused_vm_goes_on(stack: SystemTrial) -> None:
    before = stack.ids()
    stack.virsh("suspend", "halab-bare-controller-1")
    stack.run(*UP)
    assert (stack.virsh("domstate", "halab-bare-controller-1").strip(), stack.ids()) == ("running", before)


def test_plain_pulumi_up_starts_the_vms_and_the_fence_daemon_that_a_reboot_has_ended(stack: SystemTrial) -> None:
    described = (stack.project / FILE).read_text()
    for node in stack.nodes:
        stack.virsh("destroy", f"halab-bare-{node}")
    stack.hypervisor.fence.stop()
    said = pulumi(stack, "up -s bare --yes --config verify=false")
    (stack.project / FILE).write_text(described)
    assert f"{', '.join(stack.nodes)}: not running; the update starts them and fencing" in said
    assert stack.running() == stack.nodes
    assert stack.hypervisor.fence.listening()


@pytest.mark.long("engine")
def test_a_vm_that_was_removed_by_hand_is_made_again_and_no_other(stack: SystemTrial) -> None:
    before = stack.ids()
    stack.virsh("destroy", "halab-bare-controller-3")
    stack.virsh("undefine", "halab-bare-controller-3")
    stack.define(NAMESAKE.replace("controller-1", "controller-3"))
    assert "domain halab-bare-controller-3: exists on" in stack.run("snapshot", "restore", "there", code=2)
    assert "domain halab-bare-controller-3: exists on" in stack.run(*UP, code=2)
    stack.virsh("undefine", "halab-bare-controller-3")
    assert "VM controller-3" in stack.steps()
    assert stack.running() == ALL
    assert {name for name, id_ in stack.ids().items() if before[name] != id_} == {"controller-3"}


def filters(stack: SystemTrial) -> str:
    return subprocess.run([*stack.inside, "ebtables-nft", "-L"], capture_output=True, text=True, check=True).stdout


@pytest.mark.long("engine")
def test_vms_are_cut_and_frozen_and_some_stay_so_until_down(stack: SystemTrial) -> None:
    ip = derive(load(stack.project, "bare")).node("controller-2").ip
    connect = f"timeout 5 bash -c '</dev/tcp/{ip}/22'"
    for do, opposite in (("cut", "join"), ("cut --from controller-1", "join"), ("freeze", "thaw")):
        for verb in (do, opposite):
            stack.halab("node", *verb.split(), "controller-2", "--stack", "bare")
            assert (stack.ssh("controller-1", connect).returncode == 0) == (verb == opposite), verb
    for line in ("cut controller-1 --from controller-2", "freeze controller-2"):
        stack.halab("node", *line.split(), "--stack", "bare")
    assert "halab-" in filters(stack)


def test_after_down_what_others_have_is_there_and_nothing_else(stack: SystemTrial) -> None:
    began = time.monotonic()
    (stack.host / "var/log/libvirt/qemu/halab-bare-compute-7-console.log.0").write_text("of a node that left earlier")
    assert "bare is down" in stack.run("down")
    print(f"[lab] down on a system libvirtd: {time.monotonic() - began:.1f} s")
    assert stack.kept() == ([], ["lab"], [])
    assert {link for link in links(stack.inside) if link.startswith(("hl", "vnet", "virbr"))} == {"virbr77"}
    assert not {name for name in stack.programs() if name.startswith(("qemu", "fence"))}
    left = {path.relative_to(stack.host) for path in stack.host.rglob("*") if "halab-bare" in path.name}
    assert left == set()
    assert not stack.root.exists()
    assert not stack.checkpoint.exists()
    assert "halab-" not in filters(stack)
