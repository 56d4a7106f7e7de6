"""One cheap request for each protocol, from the host. Each returns a Reply, and leaves no data behind."""

from __future__ import annotations

import asyncio
import errno
import os
import socket
import ssl
import struct
from collections.abc import Awaitable, Mapping, Sequence
from pathlib import Path
from typing import Any

from halab.stack.connection.keystone import Issuer
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.transport.http import Response as Response
from halab.transport.http import Target, request


class RequestError(Exception):
    """A request that did not succeed."""

    def __init__(self, reply: Reply) -> None:
        super().__init__(reply.text)
        self.reply = reply


def failure(error: BaseException, timeout: float) -> Reply:
    """No answer is unknown; a refusal or an error is a failure."""
    if isinstance(error, RequestError):
        return error.reply
    for cause in (error, error.__context__):
        if isinstance(cause, TimeoutError):
            return Reply(f"no answer within {timeout:.0f} s", Reason.TIMEOUT)
        if isinstance(cause, OSError) and cause.errno and not isinstance(cause, ssl.SSLError):
            reason = Reason.TIMEOUT if cause.errno == errno.EHOSTUNREACH else Reason.REQUEST_FAILED
            return Reply(os.strerror(cause.errno).lower(), reason)
    return Reply(" ".join((str(error) or type(error).__name__).split())[:120], Reason.REQUEST_FAILED)


async def within(timeout: float, pending: Awaitable[Reply]) -> Reply:
    """The request's reply, or why there is none."""
    try:
        return await asyncio.wait_for(pending, timeout)
    except (OSError, RequestError, ValueError, KeyError, TypeError) as error:
        return failure(error, timeout)


async def _exchange(host: str, port: int, message: bytes) -> bytes:
    """Everything that the server sends until it closes the connection."""
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write(message)
        return await reader.read()
    finally:
        writer.transport.abort()


async def http(
    host: str,
    port: int,
    path: str,
    headers: Mapping[str, str] | None = None,
    body: Any = None,
    tls: ssl.SSLContext | None = None,
    name: str | None = None,
) -> Response:
    """A GET, or a POST of `body` as JSON. `name` is the host as a URL names it, for the certificate and the headers."""
    sent = {"Host": f"{name or host}:{port}", "Accept": "application/json, */*", **(headers or {})}
    method = "GET" if body is None else "POST"
    return await request(method, Target(host, port, tls, name), path, headers=sent, body=body)


def keystone(node: str, host: str, port: int) -> Issuer:
    """A backend of keystone, to log in at."""
    return Issuer(node, lambda path, body: http(host, port, path, body=body))


def accepted(response: Response) -> Response:
    """Raises RequestError unless the status is 2xx."""
    if response.status // 100 != 2:
        raise RequestError(Reply(f"answers HTTP {response.status}", Reason.REQUEST_FAILED))
    return response


def listed(response: Response, path: str, roles: Sequence[str]) -> Reply:
    """The outcome of a GET with a token that has these roles. Raises RequestError."""
    if response.status == 403:
        user = f"a user with the roles {', '.join(roles)}" if roles else "admin"
        return Reply(f"forbids GET {path.partition('?')[0]} to {user} (HTTP 403)", Reason.FORBIDDEN)
    accepted(response)
    return Reply("answers")


async def page(host: str, port: int, path: str, headers: Mapping[str, str] | None = None) -> Reply:
    accepted(await http(host, port, path, headers))
    return Reply("answers")


async def proxied(host: str, port: int, path: str, tls: ssl.SSLContext | None) -> Reply:
    """Any response of a backend shows that HAProxy passes requests on; HAProxy's own errors are 5xx."""
    response = await http(host, port, path, tls=tls)
    if response.status >= 500:
        accepted(response)
    return Reply("answers")


async def galera_check(host: str, port: int) -> Reply:
    """The check that HAProxy uses, which tries a write."""
    response = await http(host, port, "/")
    if response.status == 200:
        return Reply("writable")
    return Reply(response.body.decode(errors="replace").partition(";")[0][:80], Reason.NOT_WRITABLE)


async def memcached(host: str, port: int) -> Reply:
    """Stores a key that expires after a second."""
    answer = await _exchange(host, port, b"set halab-status 0 1 1\r\n1\r\nquit\r\n")
    if answer.strip() != b"STORED":
        raise ValueError(f"does not store a key: {answer[:60].decode(errors='replace')}")
    return Reply("answers")


async def redis(host: str, port: int, sentinel_port: int, password: str, master: str) -> Reply:
    """The server is the master or follows it, and the sentinel reaches enough others for a failover."""

    async def command(port: int, line: str) -> list[str]:
        reader, writer = await asyncio.open_connection(host, port)
        try:
            writer.write(f"AUTH {password}\r\n{line}\r\n".encode())
            for _ in range(2):
                if not (first := (await reader.readline()).decode().strip()) or first.startswith("-"):
                    raise ValueError(first.lstrip("-") or "closes the connection")
            return (await reader.readuntil(b"\r\n\r\n")).decode().split() if first.startswith("$") else [first]
        except asyncio.IncompleteReadError:
            raise ValueError("closes the connection") from None
        finally:
            writer.transport.abort()

    replication = await command(port, "INFO replication")
    await command(sentinel_port, f"SENTINEL CKQUORUM {master}")
    if "role:master" in replication:
        # A master that was cut off keeps its role for some seconds after the sentinels have replaced it.
        elected = f"address={host}:" in "".join(await command(sentinel_port, "INFO sentinel"))
        return Reply("master") if elected else Reply("master, but its sentinel has elected another", Reason.NOT_SYNCED)
    return Reply("replica") if "master_link_status:up" in replication else Reply("has no master", Reason.NOT_SYNCED)


async def dns(host: str, port: int, addresses: Mapping[str, str]) -> Reply:
    """Each of the names has to resolve to its address."""
    for name, address in addresses.items():
        if socket.inet_aton(address) not in await _resolve(host, port, name):
            raise ValueError(f"does not resolve {name} to {address}")
    return Reply("answers")


async def _resolve(host: str, port: int, name: str) -> bytes:
    """The response to a query for the name's address (RFC 1035, 4.1)."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as wire:
        wire.connect((host, port))
        wire.send(struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1))
        return await loop.sock_recv(wire, 512)


def query(host: str, port: int, user: str, password: str, ca: Path, timeout: float) -> Reply:
    """Logs in to the database over TLS, and runs a statement. Blocks."""
    import pymysql

    try:
        with pymysql.connect(
            host=host,
            port=port,
            user=user,
            password=password,
            connect_timeout=timeout,
            read_timeout=timeout,
            write_timeout=timeout,
            ssl_ca=str(ca),
            ssl_verify_cert=True,
        ) as connection:
            connection.query("SELECT 1")
    except (OSError, pymysql.MySQLError) as error:
        reply = failure(error, timeout)
        return reply if error.__context__ or len(error.args) < 2 else Reply(str(error.args[1])[:120], reply.reason)
    return Reply("answers")
