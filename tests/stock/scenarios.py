"""Runs on the stock host: `python -m tests.stock.scenarios NAME...` prints what each scenario observed, as JSON.

A whole cloud is too slow there for every run of the tests. These are single nodes without services, made by halab's
own hypervisor, provider and stylesheets.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import threading
from dataclasses import replace
from pathlib import Path
from typing import Any

from halab import children
from halab.backend.hypervisor import FenceConfig, FenceGroup, Hypervisor
from halab.backend.hypervisor.paths import EMBEDDED, state_folder
from halab.backend.kinds import NodeKind
from halab.cli.options import reporter
from halab.components.model.identity import object_uuid
from halab.components.model.images import Image, ImageFile, Tree
from halab.components.model.topology import derive
from halab.components.nodes.definition import POOLS, define
from halab.components.nodes.seed import seed
from halab.components.nodes.stylesheet import stylesheet
from halab.components.variant import load
from halab.components.variant.hosts import SYSTEM
from halab.embedded.providers.libvirt import LibvirtProvider
from halab.host import probe
from halab.host.processes import Process
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.provider import Call
from halab.snapshot.site import Site
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.up import down
from tests.backends import backend_of
from tests.engine import egress_router

#: The packages that all images have, which the test has put there.
TREE = Path("/srv/tree")
#: The host's package apparmor has a profile for this path. Every OpenStack API runs under that program.
PROFILED = "/usr/bin/uwsgi-core"
INIT = f"""#!/bin/sh
cp /usr/bin/sleep {PROFILED}
{PROFILED} infinity &
sh -c 'trap "echo >/goodbye" TERM; while :; do echo >>/ticks; sleep 0.1 & wait; done' &
wait
"""
_CALL = Call("urn:pulumi:stock::halab::stock::stock", None, lambda _severity, _line: None, threading.Event())


class Cloud:
    """One node, with its cloud's pool and network. It is of `cloned`, since a test edits the default stack's file."""

    def __init__(self, name: str, domain_type: str, uri: str = "") -> None:
        self.type = domain_type
        self.workspace = Workspace(ROOT, derive(replace(load(ROOT, "cloned"), name=name)), state_folder())
        self.topology = self.workspace.topology
        self.node = replace(self.topology.node("gateway-1"), memory=160)
        self.own = Hypervisor(name, containers=domain_type == "lxc")
        self.backend = backend_of(self.workspace, uri or EMBEDDED, NodeKind(domain_type))
        self.power = self.backend.power
        self.secrets = Keys.create(name).secrets
        self.workspace.note(hypervisor=self.backend.name)
        self.backend.start()
        self._provider = LibvirtProvider(self.backend.uri)
        self._provider.configure({})
        cloud_id, prefix, network = self.secrets.cloud_id, self.topology.prefix, self.topology.cloud
        xslt = stylesheet("pool", uuid=cloud_id)
        self.create("pool:Pool", name=prefix, type="dir", target={"path": f"{POOLS}/{prefix}"}, xml={"xslt": xslt})
        xslt = stylesheet("network", stack=name, uuid=object_uuid(cloud_id, network.name))
        self._network = self.create(
            "network:Network", name=network.name, mode="none", bridge=network.bridge, autostart=True, xml={"xslt": xslt}
        )

    def create(self, kind: str, **inputs: Any) -> str:
        type_ = f"libvirt:index/{kind}"
        return self._provider.create(type_, _CALL, self._provider.check(type_, "", None, inputs), preview=False).id

    def volume(self, suffix: str, **inputs: Any) -> str:
        return self.create("volume:Volume", name=f"{self.node.domain}{suffix}", pool=self.topology.prefix, **inputs)

    def start(self, image: Image | Tree, **inputs: Any) -> None:
        node, given = self.node, seed(self.topology, self.node, self.secrets)
        iso = self.create(
            "cloudInitDisk:CloudInitDisk",
            name=f"{node.domain}-seed.iso",
            pool=self.topology.prefix,
            userData=given.user_data,
        )
        self.create(
            "domain:Domain",
            name=node.domain,
            type=self.type,
            memory=node.memory,
            cloudinit=iso,
            networkInterfaces=[{"networkId": self._network, "mac": node.nics[0].mac}],
            consoles=[{"type": "pty", "targetType": "lxc" if self.type == "lxc" else "serial", "targetPort": "0"}],
            xml={"xslt": define(self.topology, node, image, given, self.type, self.secrets.cloud_id).stylesheet},
            **inputs,
        )

    def down(self) -> list[str]:
        """What is left afterwards."""
        self._provider.close()
        left = down.take_down(self.workspace, reporter(True)).left
        places = ("/etc/apparmor.d/libvirt/libvirt-*", "/var/log/libvirt/qemu/halab-*", "/sys/fs/cgroup/machine/lxc-*")
        profiles = Path("/sys/kernel/security/apparmor/profiles")
        loaded = profiles.read_text().splitlines() if profiles.exists() else []
        return [
            *left,
            *(str(path) for place in places for path in Path("/").glob(place[1:])),
            *(profile for profile in loaded if profile.startswith(("libvirt-", ":halab"))),
        ]


def label(pid: int | str) -> str:
    return Path(f"/proc/{pid}/attr/current").read_text().strip()


def pids(*pattern: str) -> list[str]:
    return children.ask(["pgrep", *pattern]).stdout.split()


def start_container(name: str) -> tuple[Cloud, Path]:
    """The cloud, and the folder with what its container writes."""
    cloud = Cloud(name, "lxc")
    root = cloud.volume("", format="dir")
    written = cloud.workspace.paths.pool / cloud.topology.prefix / cloud.node.domain / "upper"
    (written / "usr/sbin").mkdir(parents=True)
    (written / "usr/sbin/init").write_text(INIT)
    (written / "usr/sbin/init").chmod(0o755)
    children.ask(["chown", "-R", "1879048192:1879048192", written])  # the container's root (container.xsl)
    mounts = {"/": f"{root}/root", "/var/log/console.log": f"/var/log/libvirt/qemu/{cloud.node.domain}-console.log"}
    cloud.start(
        Tree(TREE),
        filesystems=[
            {"source": source, "target": target, "accessmode": "passthrough", "readonly": False}
            for target, source in mounts.items()
        ],
    )
    assert wait_for((written / "ticks").exists, 60), cloud.backend.console_log(cloud.node).read_text()
    return cloud, written


def container() -> dict[str, Any]:
    seen: dict[str, Any] = {"bridge module loaded before": Path("/sys/module/bridge").exists()}
    cloud, written = start_container("box")
    node, size = cloud.node.name, lambda: (written / "ticks").stat().st_size

    def ticks() -> bool:
        before = size()
        return wait_for(lambda: size() > before, 1.0)

    seen["label"] = label(*pids("-f", f"^{PROFILED}"))
    seen["priority"] = os.getpriority(os.PRIO_PROCESS, int(*pids("-f", f"^{PROFILED}")))
    seen["swap"] = next(Path("/sys/fs/cgroup/machine").glob("lxc-*/memory.swap.max")).read_text().strip()
    weight, seen["weights"] = next(Path("/sys/fs/cgroup/machine").glob("lxc-*")) / "cpu.weight", []
    for whole in (False, False, True, True):
        cloud.power.set_share(node, whole=whole)
        seen["weights"].append(weight.read_text().strip())
    cloud.power.pause(node)
    seen["frozen by a fault"] = [cloud.power.vms()[node].state, ticks()]
    cloud.power.resume(node)
    with Site(cloud.workspace, cloud.backend, reporter(True)).live() as live:
        live.suspend([node])
        seen["frozen by a snapshot"] = [live.states()[node], ticks()]
        live.resume([node])
        seen["thawed"] = [live.states()[node], ticks()]
    # The call that fence_virtd makes.
    fenced = children.ask(["virsh", "-c", cloud.backend.uri, "destroy", cloud.node.domain])
    seen["fenced"] = [fenced.stderr.strip(), cloud.power.vms()[node].state]
    seen["goodbye"] = (written / "goodbye").exists()
    return seen | {"left": cloud.down()}


def running_container() -> dict[str, Any]:
    """Leaves a container running, for a shutdown of the host."""
    cloud, _ = start_container("stays")
    return {"state": cloud.power.vms()[cloud.node.name].state}


def start_vm(name: str, uri: str = "") -> Cloud:
    """The host's kernel with the probe's initrd, and an empty disk on a backing file."""
    cloud, initrd = Cloud(name, "kvm", uri), Path("/tmp/initrd")
    initrd.write_bytes(probe.initrd())
    base = cloud.volume("-base.qcow2", size=2**20)
    cloud.start(
        Image(*[ImageFile(initrd, "")] * 3),
        machine="pc",
        cpu={"mode": "host-passthrough"},
        kernel=cloud.volume("-kernel.raw", source=str(Path("/vmlinuz").resolve())),
        initrd=cloud.volume("-initrd.raw", source=str(initrd)),
        cmdlines=[{"console": "ttyS0", "earlyprintk": "serial", "rdinit": "/none"}],
        disks=[{"volumeId": cloud.volume(".qcow2", baseVolumeId=base)}],
    )
    return cloud


def speaks(cloud: Cloud) -> bool:
    """Whether the guest's kernel writes to its console's log."""
    log = cloud.backend.console_log(cloud.node)
    return wait_for(lambda: log is not None and log.stat().st_size > 0, 120, interval=0.5)


def qemu(hypervisor: Hypervisor) -> Process:
    return next(process for process in hypervisor.processes() if process.role.startswith("qemu:"))


def embedded_vm() -> dict[str, Any]:
    cloud = start_vm("vm")
    node, ram = cloud.node.name, cloud.workspace.state / "ram"
    seen: dict[str, Any] = {"speaks": speaks(cloud), "label": label(qemu(cloud.own).pid)}
    seen["user"] = Path(f"/proc/{qemu(cloud.own).pid}/task").stat().st_uid
    ram.mkdir()
    with Site(cloud.workspace, cloud.backend, reporter(True)).live() as live:
        live.suspend([node])
        live.save_ram(ram, [node])
        live.load_ram(ram, [node])
        pool, networks, definition = live.pool(), live.networks(), live.definition(node)
    stack = replace(cloud.topology.stack, name="fork", fork_of=cloud.topology.stack.name)
    fork = Workspace(ROOT, derive(stack), cloud.workspace.state)
    site = Site(fork, backend_of(fork, kind=NodeKind.KVM), reporter(True))
    site.start()
    shutil.copytree(cloud.workspace.paths.pool, fork.paths.pool, copy_function=shutil.copyfile, dirs_exist_ok=True)
    with site.live() as live:
        live.define_networks(networks, site.backend.command_prefix())
        live.define_pool(pool)
        live.define_domains({node: definition})
        live.load_ram(ram, [node])
        live.resume([node])
        seen["fork"] = live.states()[node]
        seen["label of the fork"] = label(qemu(site.backend.own_hypervisor).pid)
        live.clear([])
    seen["label after the fork is off"] = label(qemu(cloud.own).pid)
    seen["left of the fork"] = list(down.take_down(fork, reporter(True)).left)
    return seen | {"left": cloud.down()}


def fenced(cloud: Cloud) -> dict[str, Any]:
    """A network namespace on the cloud's bridge stands in for the node that asks."""
    bridge, node, peer = cloud.topology.cloud.bridge, cloud.node, cloud.topology.node("controller-1")
    cloud.own.start_fence(FenceConfig(bridge, os.urandom(512), (FenceGroup("all", (str(peer.ip),), (node.domain,)),)))
    holder = cloud.own.holder().pid
    ask = f"""ip link add eth0 up type veth peer name peer netns {holder}
        nsenter --target {holder} --net ip link set peer master {bridge} up
        nsenter --target {holder} --net ip address add {cloud.topology.cloud.host} dev {bridge}
        ip address add {peer.nics[0].address} dev eth0
        ip route add default dev eth0
        fence_xvm -k {cloud.own.fence.key_file} -o off -H {node.domain}"""
    before = cloud.power.vms()[node.name].state
    request = children.ask(["unshare", "--net", "sh", "-ec", ask])
    errors = request.stdout + request.stderr if request.returncode else ""
    return {"before": before, "errors": errors, "after": cloud.power.vms()[node.name].state, "left": cloud.down()}


def fenced_nodes() -> dict[str, Any]:
    return {"container": fenced(start_container("box")[0]), "vm": fenced(start_vm("vm"))}


def system_vm() -> dict[str, Any]:
    seen: dict[str, Any] = {"folder for MACs before": Path("/var/lib/libvirt/dnsmasq").exists()}
    cloud = start_vm("system", SYSTEM)
    seen |= {"speaks": speaks(cloud), "label": label(*pids("-f", f"guest={cloud.node.domain}"))}
    return seen | {"left": cloud.down()}


def egress() -> dict[str, Any]:
    return egress_router.on_an_isolated_host(state_folder())


if __name__ == "__main__":
    print(json.dumps({name: globals()[name]() for name in sys.argv[1:]}))
