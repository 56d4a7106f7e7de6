"""BRIDGE HOST NODE GROUP PORT LOAD...: a node and a host in two new network namespaces, the host with the rules that
the command LOAD reads from standard input. Prints what does not reach the host: "fencing", "answers"."""

import os
import select
import socket
import subprocess
import sys
from collections.abc import Callable, Iterable

#: Seconds for each try. A link that was just set up may lose the first packets, above all on a busy host.
_TIMEOUTS = (0.1, 0.3, 0.6)
#: The same for the proof that the link works without rules.
_PROOF = (0.1, 0.3, 0.6, 1.0, 2.0, 4.0, 8.0)


def _new_network() -> None:
    try:
        os.unshare(os.CLONE_NEWNET)
    except OSError as error:
        sys.exit(f"no network namespace: {error.strerror}")


def _ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def main(bridge: str, host: str, node: str, group: str, port: str, *load: str) -> None:
    _new_network()
    _ip(f"link add {bridge} type veth peer node", f"address add {host} dev {bridge}", f"link set {bridge} up")
    daemon = socket.socket(type=socket.SOCK_DGRAM)
    daemon.bind(("", int(port)))
    membership = socket.inet_aton(group) + socket.inet_aton(host.partition("/")[0])
    daemon.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
    hosts = os.open("/proc/self/ns/net", os.O_RDONLY)

    _new_network()
    move = ["ip", "link", "set", "node", "netns", str(os.getpid())]
    subprocess.run(["nsenter", f"--net=/proc/{os.getpid()}/fd/{hosts}", *move], check=True)
    _ip(f"address add {node} dev node", "link set node up", f"route add {group} dev node")
    fencer, sshd = socket.socket(type=socket.SOCK_DGRAM), socket.create_server((node.partition("/")[0], 22))
    os.setns(hosts, os.CLONE_NEWNET)

    def fences(timeout: float) -> bool:
        fencer.sendto(b"?", (group, int(port)))
        return bool(select.select([daemon], [], [], timeout)[0])

    def answers(timeout: float) -> bool:
        with socket.socket() as client:
            client.settimeout(timeout)
            return not client.connect_ex(sshd.getsockname())

    if not _passes(answers, _PROOF):
        sys.exit("the link does not work even without rules")
    subprocess.run(load, check=True)
    if int(port) and not _passes(fences, _TIMEOUTS):
        print("fencing")
    if not _passes(answers, _TIMEOUTS):
        print("answers")


def _passes(attempt: Callable[[float], bool], timeouts: Iterable[float]) -> bool:
    return any(map(attempt, timeouts))


if __name__ == "__main__":
    main(*sys.argv[1:])
