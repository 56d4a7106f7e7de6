"""The operator's user in RabbitMQ: asked for over AMQP, and made where a first start has left none."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator

import pytest
from amqp.serialization import loads  # type: ignore[import-untyped]

from halab.components.model.topology import derive
from halab.components.services import rabbitmq
from halab.components.variant import load
from tests.recipe.stand_in import answering
from tests.recipe.support.cib import PROJECT
from tests.recipe.support.rebuild import Witness

PASSWORD = "a-password-of-32-letters-or-more"
START_OK, OPEN, CLOSE = (10, 11), (10, 40), (10, 50)
#: Arguments after the method's two numbers (AMQP 0-9-1, §1.4): table F, short string s, long string S, bit b, ...
ARGUMENTS = {START_OK: "FsSs", (10, 31): "BlB", OPEN: "ssb", CLOSE: "BsBB"}


def method(stream: socket.socket) -> tuple[tuple[int, int], list[object]]:
    """The next method that a client sent, with its arguments; what is no whole frame raises."""
    kind, channel, size = struct.unpack(">BHI", stream.recv(7, socket.MSG_WAITALL))
    payload, end = stream.recv(size, socket.MSG_WAITALL), stream.recv(1)
    assert (kind, channel, end) == (1, 0, b"\xce")
    name: tuple[int, int] = struct.unpack(">HH", payload[:4])
    values, used = loads(ARGUMENTS[name], payload, 4)
    assert used == len(payload)
    return name, values


def answer(client: socket.socket) -> None:
    """A broker that knows one user."""
    assert client.recv(8, socket.MSG_WAITALL) == b"AMQP\x00\x00\x09\x01"
    said = dict(method(client) for _ in range(4))
    if said[START_OK] == [{}, "PLAIN", f"\0{rabbitmq.USER}\0{PASSWORD}", "en_US"] and said[OPEN][0] == "/":
        client.sendall(b"\x01\x00\x00\x00\x00\x00\x05\x00\x0a\x00\x29\x00\xce")


@pytest.fixture
def broker() -> Iterator[str]:
    with answering(answer) as port:
        yield str(port)


def ready(witness: Witness, port: str, password: str) -> str:
    folder = witness.root / "rabbitmq" / "mnesia" / f"rabbit@{socket.gethostname()}"
    folder.mkdir(parents=True)
    (folder / "cluster_nodes.config").write_text("{[],[]}.")
    secrets = witness.root / "secrets.env"
    secrets.write_text(f"{rabbitmq.PASSWORD}={password}\n")
    witness.edits |= {
        "*) put_files ;;": "*) ;;",
        "    listening\n    unite\n    joined\n": "",
        "/etc/halab/secrets.env": str(secrets),
    }
    topology = derive(load(PROJECT, "keepalived"))
    done = witness.run(topology, "rabbitmq.ready", "ready", MEMBERS="controller-1/127.0.0.1", PORT=port)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_a_user_that_may_enter_is_left_alone(witness: Witness, broker: str) -> None:
    assert "made" not in ready(witness, broker, PASSWORD)
    assert not witness.asked


def test_a_user_that_may_not_enter_is_made_and_its_password_is_no_argument(witness: Witness, broker: str) -> None:
    assert f"the user {rabbitmq.USER} is made" in ready(witness, broker, "another")
    assert witness.asked == [
        f"rabbitmqctl add_user {rabbitmq.USER}",
        f"rabbitmqctl set_user_tags {rabbitmq.USER} administrator",
        f"rabbitmqctl set_permissions {rabbitmq.USER} .* .* .*",
    ]
