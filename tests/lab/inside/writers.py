"""VIP FIRST OTHER...: HAProxy with ./haproxy.cfg before database members that only say their address. Prints whom a
client reaches: while FIRST is silent but counts as up, then, when FIRST is back, and after a reload. Then that
writer's check fails: prints what its client and the writer itself read of their connection."""

import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress

answers: dict[tuple[str, int], str] = {}
accepted: list[socket.socket] = []


def ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def serve(server: socket.socket) -> None:
    while True:
        accepted.append(connection := server.accept()[0])
        with suppress(OSError):
            connection.sendall(answers[server.getsockname()].encode())


def member(address: str) -> None:
    ip(f"address add {address} dev lo")
    for port, answer in ((3306, address), (9200, "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")):
        answers[address, port] = answer
        threading.Thread(target=serve, args=(socket.create_server((address, port)),), daemon=True).start()


def client(vip: str) -> socket.socket:
    while (connection := socket.socket()).connect_ex((vip, 3306)):
        time.sleep(0.05)
    read(connection)
    return connection


def read(connection: socket.socket) -> None:
    connection.settimeout(30)
    try:
        print(connection.recv(99).decode() or "nobody")
    except ConnectionResetError:
        print("nobody")


def main(vip: str, first: str, *others: str) -> None:
    ip("link add near type veth peer far", "link set near up", "link set far up", f"address add {vip}/22 dev near")
    ip(f"neighbour add {first} lladdr 02:00:00:00:00:01 dev near")
    for address in others:
        member(address)
    haproxy = subprocess.Popen(["haproxy", "-W", "-f", "haproxy.cfg"], stdout=sys.stderr)
    client(vip)
    client(vip)
    member(first)
    # The stick table is handed on only by a process that has stopped waiting for one itself, after ten seconds.
    time.sleep(10)
    client(vip)
    haproxy.send_signal(signal.SIGUSR2)
    time.sleep(3)
    last = client(vip)
    answers[others[0], 9200] = "HTTP/1.0 503 No\r\n\r\n"
    read(last)
    read([one for one in accepted if one.getsockname()[1] == 3306][-1])


if __name__ == "__main__":
    main(*sys.argv[1:])
