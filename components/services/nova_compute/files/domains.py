"""What nova has on a compute: libvirt's domains, their ports, and the namespaces of the metadata's proxies.

A baseline has the domains' definitions. They are put back switched off, and nova-compute boots them when it starts.
"""

from __future__ import annotations

import os
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

Options = dict[str, Any]
State = dict[str, str]
DOMAIN, _PORT, _NAMESPACE = "domain ", "port ", "namespace "
_DEFINED, _RUNNING, _LOGS = Path("/etc/libvirt/qemu"), Path("/run/libvirt/qemu"), Path("/var/log/libvirt/qemu")
_NOVAS = "instance-*"
_NAMESPACES, _OF_METADATA = Path("/run/netns"), "ovnmeta-"
_NEUTRON = Path("/var/lib/neutron")
_VOLUME_MOUNTS = Path("/var/lib/nova/mnt")


def keep(id: str, options: Options) -> State:
    definitions = {DOMAIN + name: _virsh("dumpxml", "--inactive", name) for name in _domains(_DEFINED)}
    return _state() | definitions


def look(id: str, options: Options, kept: State) -> State:
    """The ports and namespaces of the baseline's servers come when those boot."""
    to_come = {name: value for name, value in kept.items() if not name.startswith(DOMAIN)}
    return to_come | {name: kept.get(name, "") for name in _state()}


def put_back(id: str, options: Options, kept: State) -> None:
    running, defined = _domains(_RUNNING), _domains(_DEFINED)
    # A domain may end by itself meanwhile. What stays is found by the comparison.
    commands = [f"destroy {name}" for name in running]
    commands += [f"undefine --managed-save --nvram {name}" for name in defined]
    if commands:
        subprocess.run(["virsh", "-c", "qemu:///system", "; ".join(commands)], stdout=subprocess.DEVNULL, check=False)
    for name, definition in kept.items():
        if name.startswith(DOMAIN):
            _virsh("define", "/dev/stdin", given=definition)
    for log in _LOGS.glob(_NOVAS):
        if DOMAIN + log.name.partition(".")[0] not in kept:
            log.unlink()
    for mount in filter(os.path.ismount, _VOLUME_MOUNTS.glob("*")):
        _run("umount", str(mount))
    strays = sorted(_state().keys() - kept.keys())
    ports = [name.removeprefix(_PORT) for name in strays if name.startswith(_PORT)]
    _delete_ports(ports)
    # The metadata agent removes a namespace when its last port goes. One that is left without any has been missed.
    for name in strays if not ports else ():
        if name.startswith(_NAMESPACE):
            _delete_namespace(name.removeprefix(_NAMESPACE + _OF_METADATA))


def freeze(id: str, options: Options) -> None:
    """The disks must not change while they are copied. Nova would hear of a pause through libvirt."""
    _signal_domains(signal.SIGSTOP)


def thaw(id: str, options: Options) -> None:
    _signal_domains(signal.SIGCONT)


def _signal_domains(number: int) -> None:
    for file in _RUNNING.glob(f"{_NOVAS}.pid"):
        with suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int(file.read_text()), number)


def _state() -> State:
    names = [DOMAIN + name for name in (*_domains(_DEFINED), *_domains(_RUNNING))]
    of_servers = _run("ovs-vsctl", "--bare", "--columns=name", "find", "Interface", 'external_ids:vm-uuid!=""')
    names += [_PORT + name for name in of_servers.split()]
    names += [_NAMESPACE + path.name for path in _NAMESPACES.glob(f"{_OF_METADATA}*")]
    return dict.fromkeys(names, "")


def _domains(folder: Path) -> list[str]:
    return sorted(file.stem for file in folder.glob(f"{_NOVAS}.xml"))


def _delete_ports(ports: list[str]) -> None:
    if ports:
        _run("ovs-vsctl", "--timeout=60", *(word for port in ports for word in ("--", "--if-exists", "del-port", port)))


def _delete_namespace(network: str) -> None:
    """As neutron's metadata agent does it. Its end of the link goes with the namespace."""
    namespace = _OF_METADATA + network
    with suppress(subprocess.CalledProcessError, ProcessLookupError):
        for process in _run("ip", "netns", "pids", namespace).split():
            os.kill(int(process), signal.SIGKILL)
        _run("ip", "netns", "delete", namespace)
    _delete_ports([f"tap{network[:10]}0"])
    (_NEUTRON / f"external/pids/{network}.pid.haproxy").unlink(missing_ok=True)
    (_NEUTRON / f"ovn-metadata-proxy/{network}.conf").unlink(missing_ok=True)


def _virsh(*arguments: str, given: str = "") -> str:
    return _run("virsh", "-c", "qemu:///system", *arguments, given=given)


def _run(*command: str, given: str = "") -> str:
    return subprocess.run(command, input=given, stdout=subprocess.PIPE, text=True, check=True).stdout
