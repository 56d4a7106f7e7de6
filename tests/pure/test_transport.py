"""The HTTP client against servers on loopback, and the SSH pool's bookkeeping."""

from __future__ import annotations

import asyncio
import errno
import socket
from typing import Any

import pytest

from halab.transport import http, ssh_pool


def exchange(reply: bytes | None, method: str = "GET", **options: Any) -> tuple[http.Response, bytes]:
    """One request to a server that sends `reply` and closes, or with None stays silent. Also returns the request."""
    received = bytearray()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        received.extend(await reader.read(65536))
        if reply is None:
            await reader.read()
        else:
            writer.write(reply)
            writer.write_eof()
            received.extend(await reader.read())
        writer.close()

    async def ask() -> http.Response:
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            target = http.Target(*server.sockets[0].getsockname())
            response = await http.request(method, target, "/v3", **options)
            await asyncio.sleep(0.01)
            return response

    return asyncio.run(ask()), bytes(received)


def test_a_chunked_response_is_read_whole_with_its_headers_and_cookies() -> None:
    head = b"HTTP/1.1 201 Created\r\nX-Token: t\r\nSet-Cookie: id=7; Path=/\r\nTransfer-Encoding: chunked\r\n\r\n"
    response, request = exchange(head + b'3\r\n{"a\r\n4\r\n":1}\r\n0\r\n\r\n', "POST", body={"b": 2})
    assert (response.status, response.json()) == (201, {"a": 1})
    assert (response.headers["x-token"], response.cookies) == ("t", {"id": "7"})
    assert request.startswith(b"POST /v3 ")
    assert request.endswith(b'{"b": 2}')


def test_the_proxies_of_the_host_are_not_used(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    response, _ = exchange(b"HTTP/1.0 200 OK\r\n\r\nhello")
    assert response.body == b"hello"


@pytest.mark.parametrize("reply", [b"", b"SSH-2.0\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut"])
def test_anything_but_a_whole_response_is_a_connection_error(reply: bytes) -> None:
    with pytest.raises(ConnectionError):
        exchange(reply)


def test_a_silent_server_is_a_timeout() -> None:
    with pytest.raises(TimeoutError):
        exchange(None, timeout=0.05)


def test_a_refused_connection_keeps_its_errno() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(ConnectionRefusedError) as refusal:
            asyncio.run(http.request("GET", http.Target(*closed.getsockname()), "/"))
    assert refusal.value.errno == errno.ECONNREFUSED


def test_the_error_about_a_bad_header_does_not_quote_it() -> None:
    with pytest.raises(OSError, match=r"^the request is not valid HTTP$"):
        exchange(b"", headers={"X-Auth-Token": "secret\n"})


class Connection:
    def __init__(self) -> None:
        self.closed = False

    def is_closed(self) -> bool:
        return self.closed

    def abort(self) -> None:
        self.closed = True

    close = abort


async def dial() -> Any:
    await asyncio.sleep(0)
    return Connection()


def test_simultaneous_users_of_a_target_share_one_connection() -> None:
    async def scenario() -> None:
        pool = ssh_pool.Pool()
        (first, _), (second, is_reused) = await asyncio.gather(pool.acquire("a", dial), pool.acquire("a", dial))
        other, _ = await pool.acquire("b", dial)
        assert is_reused
        assert first is second is not other

    asyncio.run(scenario())


def test_a_retired_connection_serves_its_user_to_the_end_and_nobody_else() -> None:
    async def scenario() -> None:
        pool = ssh_pool.Pool()
        old, _ = await pool.acquire("a", dial)
        pool.retire("a")
        new, _ = await pool.acquire("a", dial)
        assert new is not old
        assert not old.connection.is_closed()
        pool.release(old)
        assert old.connection.is_closed()

    asyncio.run(scenario())


def test_only_a_connection_without_a_user_is_closed_as_idle() -> None:
    async def scenario() -> None:
        pool = ssh_pool.Pool(idle=0)
        link, _ = await pool.acquire("a", dial)
        pool.release(link)
        await pool.acquire("a", dial)
        await asyncio.sleep(0.01)
        assert not link.connection.is_closed()
        pool.release(link)
        await asyncio.sleep(0.01)
        assert link.connection.is_closed()

    asyncio.run(scenario())
