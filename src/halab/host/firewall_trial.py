"""BRIDGE HOST NODE GROUP PORT LOAD...: a node and a host in two new network namespaces, the host with the rules that
the command LOAD reads from standard input. Prints what does not reach the host: "fencing", "answers"."""

import ctypes
import os
import select
import socket
import subprocess
import sys

_CLONE_NEWNET = 0x40000000
#: Seconds. What crosses a veth pair is there at once.
_LIMIT = 0.3


def _new_network() -> None:
    if ctypes.CDLL(None).unshare(_CLONE_NEWNET):
        sys.exit("no network namespace")


def _ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def main(bridge: str, host: str, node: str, group: str, port: str, *load: str) -> None:
    _new_network()
    _ip(f"link add {bridge} type veth peer node", f"address add {host} dev {bridge}", f"link set {bridge} up")
    subprocess.run(load, check=True)
    daemon, client = socket.socket(type=socket.SOCK_DGRAM), socket.socket()
    daemon.bind(("", int(port)))
    membership = socket.inet_aton(group) + socket.inet_aton(host.partition("/")[0])
    daemon.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
    hosts = f"/proc/{os.getpid()}/fd/{os.open('/proc/self/ns/net', os.O_RDONLY)}"

    _new_network()
    subprocess.run(["nsenter", f"--net={hosts}", "ip", "link", "set", "node", "netns", str(os.getpid())], check=True)
    _ip(f"address add {node} dev node", "link set node up", f"route add {group} dev node")
    if int(port):
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"?", (group, int(port)))
        if not select.select([daemon], [], [], _LIMIT)[0]:
            print("fencing")
    with socket.create_server((node.partition("/")[0], 22)) as sshd:
        client.settimeout(_LIMIT)
        if client.connect_ex(sshd.getsockname()):
            print("answers")


if __name__ == "__main__":
    main(*sys.argv[1:])
