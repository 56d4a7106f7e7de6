"""The dashboard's page: what it makes of the feed, and who may ask it for what."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from werkzeug.test import Client, TestResponse

from halab.cli.app import run
from halab.dashboard.site import Site
from halab.dashboard.watched import WINDOW, Watched
from halab.errors import RefusedError

OWN = "http://127.0.0.1:8600"


class Board:
    """What the site asks for, and what it was told to begin."""

    def __init__(self) -> None:
        self.begun: list[tuple[str, str]] = []

    def inject(self, fault: str, description: str) -> None:
        if description != "controller-2 switched off":
            raise RefusedError("it would now do something else")
        self.begun.append((fault, description))


@pytest.fixture
def board() -> Board:
    return Board()


@pytest.fixture
def client(board: Board) -> Client:
    return Client(Site("secret", lambda: {"stack": "mine"}, lambda: "<svg/>", board.inject))


def confirm(client: Client, description: str = "controller-2 switched off", **headers: str) -> TestResponse:
    return client.post("/secret/faults/vip-owner-off", base_url=OWN, json={"description": description}, headers=headers)


def test_the_page_and_all_it_loads_are_there_for_who_has_the_address(client: Client) -> None:
    page = client.get("/secret/", base_url=OWN)
    assert page.status_code == 200
    loaded = re.findall(r'(?:href|src)="([^":]+)"', page.text)
    assert loaded
    for name in (*loaded, "topology.svg", "state"):
        assert client.get(f"/secret/{name}", base_url=OWN).status_code == 200, name


@pytest.mark.parametrize("path", ["/", "/guess/", "/guess/state", "/guess/topology.svg", "/secre/state"])
def test_nothing_is_told_to_who_does_not_have_the_address(client: Client, path: str) -> None:
    answer = client.get(path, base_url=OWN)
    assert answer.status_code in (403, 404)
    assert "secret" not in answer.text
    assert "mine" not in answer.text


@pytest.mark.parametrize(
    ("host", "status"),
    [("127.0.0.1:8600", 200), ("localhost:9000", 200), ("evil.example:8600", 400), ("127.0.0.1.evil.example", 400)],
)
def test_a_page_that_names_another_host_is_refused_whatever_address_that_has(
    client: Client, host: str, status: int
) -> None:
    assert client.get("/secret/state", base_url=f"http://{host}").status_code == status


@pytest.mark.parametrize(
    "headers", [{}, {"Origin": "null"}, {"Origin": "http://evil.example"}, {"Origin": "http://127.0.0.1:8601"}]
)
def test_a_fault_is_begun_from_no_other_page(client: Client, board: Board, headers: dict[str, str]) -> None:
    assert confirm(client, **headers).status_code == 403
    assert not board.begun


def test_a_fault_is_begun_as_it_was_confirmed_or_not_at_all(client: Client, board: Board) -> None:
    assert confirm(client, Origin=OWN).status_code == 204
    assert board.begun == [("vip-owner-off", "controller-2 switched off")]
    refused = confirm(client, "controller-3 switched off", Origin=OWN)
    assert (refused.status_code, refused.text) == (409, "it would now do something else")
    assert client.get("/secret/faults/vip-owner-off", base_url=OWN).status_code == 405
    for said in ("{}", "[]", '{"description": 3}', "description"):
        path, kind = "/secret/faults/vip-owner-off", "application/json"
        answer = client.post(path, base_url=OWN, data=said, content_type=kind, headers={"Origin": OWN})
        assert answer.status_code == 400
    assert len(board.begun) == 1


@pytest.mark.parametrize("path", ["/secret/", "/guess/", "/secret/none"])
def test_no_answer_may_load_from_elsewhere_or_stand_in_another_page(client: Client, path: str) -> None:
    policy = client.get(path, base_url=OWN).headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy
    assert "frame-ancestors 'none'" in policy


def test_clients_have_their_latency_and_their_outages_of_the_last_minutes() -> None:
    watched, now = Watched(), 5000.0
    early = [[now - WINDOW - 5, 0.5, "no answer in time"]]
    api = [[now - 20 + one, 0.03, "" if one not in (5, 6, 7) else "status 503"] for one in range(20)]
    watched.take({"samples": {"ping": early, "api": api, "token": []}}, now)
    ping, found, token, _ = watched.document(now)["clients"]
    assert ping["samples"] == token["samples"] == ping["outages"] == []
    assert (found["median"], found["worst"]) == (30.0, 30.0)
    assert found["outages"] == [{"ago": 15.0, "seconds": 3.0, "over": True, "problem": "status 503"}]
    assert [value for _, value in found["samples"]].count(None) == 3


def test_of_a_cloud_that_is_out_of_sight_nothing_old_is_shown_and_nothing_can_be_hit() -> None:
    watched = Watched()
    watched.take({"report": {"well": True}, "troubles": [], "hits": {"all-off": "all off"}}, 10.0)
    assert (watched.hit("all-off"), watched.document(12.0)["age"]) == ("all off", 2.0)
    watched.lost("mine: not up; run ./halab up", up=False)
    found = watched.document(13.0)
    assert (found["up"], found["why"], found["report"]) == (False, "mine: not up; run ./halab up", None)
    assert watched.hit("all-off") == ""


@pytest.fixture
def taken() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as other:
        yield other.getsockname()[1]


def test_a_port_that_is_taken_is_one_line_and_exit_code_2(
    taken: int, state: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HALAB_STATE", str(state))
    assert run(["dashboard", "--port", str(taken)]) == 2
    said = capsys.readouterr().err
    assert said.startswith(f"halab: --port: {taken}: ")
    assert said.count("\n") == 1
