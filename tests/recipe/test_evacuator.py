"""The evacuator between Pacemaker's own tools, on a CIB that is a file, and an API that answers as nova does."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.services import evacuator as service
from halab.components.services.evacuator.files import evacuator
from tests.recipe.support.cib import needs_pacemaker

FILES = Path(service.__file__).parent / "files"
SHARED_FILES = FILES.parents[1] / "files"
_CIB = """<cib crm_feature_set="3.0.0" validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config/><nodes/><resources>
<primitive id="compute-1" class="ocf" provider="pacemaker" type="remote"/>
<primitive id="compute-2" class="ocf" provider="pacemaker" type="remote"/>
</resources><constraints/></configuration><status>
<node_state id="1001" uname="controller-1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state remote_node="true" id="compute-1" uname="compute-1" in_ccm="true" node_fenced="0"/>
<node_state remote_node="true" id="compute-2" uname="compute-2" in_ccm="true" node_fenced="0"/>
</status></cib>
"""


class Api:
    """Keystone and nova. `refuses`: what a request's path has that is answered 409."""

    def __init__(self) -> None:
        self.services = {name: {"id": f"s-{name}", "forced_down": False} for name in ("compute-1", "compute-2")}
        self.servers = {"vm": "compute-1"}
        self.moves: list[dict[str, Any]] = []
        self.changes: list[tuple[str, Any]] = []
        self.refuses, self.asked = "nothing", 0
        self.task: str | None = None

    def answer(self, method: str, path: str, body: Any, headers: Any) -> tuple[int, Any]:
        self.asked += 1
        if path.endswith("/auth/tokens"):
            user = body["auth"]["identity"]["password"]["user"]
            return (201, {}) if (user["name"], user["password"]) == ("evacuator", "secret") else (401, {})
        if headers["X-Auth-Token"] != "token":
            return 401, {}
        if self.refuses in path:
            return 409, {"conflictingRequest": {"message": "Cannot 'evacuate' instance"}}
        if method == "GET":
            return 200, self._listing(path)
        self.changes.append((path, body))
        if method == "DELETE":
            return 204, None
        if "evacuate" in body:
            assert headers["X-OpenStack-Nova-API-Version"] == "2.94", "2.95 leaves them stopped"
            now = datetime.now(UTC).replace(tzinfo=None).isoformat()
            instance = path.split("/")[-2]
            source = {"source_compute": self.servers[instance], "dest_compute": None, "created_at": now}
            self.moves.append({"instance_uuid": instance, "status": "accepted", **source})
            return 200, None
        name = path.rpartition("s-")[2]
        self.services[name]["forced_down"] = body["forced_down"]
        return 200, {}

    def _listing(self, path: str) -> Any:
        if path.endswith("/bindings"):
            return {
                "bindings": [{"host": "compute-1", "status": "ACTIVE"}, {"host": "compute-2", "status": "INACTIVE"}]
            }
        if path.startswith("/ports"):
            return {"ports": [{"id": "port"}]}
        if "os-migrations" in path:
            return {"migrations": self.moves}
        if "os-services" in path:
            up = {"state": "up", "status": "enabled"}
            return {"services": [{"host": host, **up, **one} for host, one in self.services.items()]}
        host = path.rpartition("host=")[2]
        state = {"OS-EXT-STS:vm_state": "active", "OS-EXT-STS:task_state": self.task}
        flavor = {"flavor": {"extra_specs": {"evacuable": "True"}}, "image": ""}
        return {"servers": [{"id": one, **state, **flavor} for one, at in self.servers.items() if at == host]}


@contextmanager
def served(api: Api) -> Iterator[str]:
    class Handler(BaseHTTPRequestHandler):
        def do(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)) or "null")
            status, answer = api.answer(self.command, self.path, body, self.headers)
            self.send_response(status)
            self.send_header("X-Subject-Token", "token")
            self.end_headers()
            self.wfile.write(b"" if answer is None else json.dumps(answer).encode())

        do_GET = do_POST = do_PUT = do_DELETE = do

        def log_message(self, format: str, *args: object) -> None:
            """Silent."""

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
            thread.join()


class Site:
    """Where an evacuator works: the file of its configuration, the CIB, the API."""

    def __init__(self, root: Path, api: Api, url: str) -> None:
        self.api, self.cib, self.config = api, root / "cib.xml", root / "evacuator.json"
        self.cib.write_text(_CIB)
        ca = root / "ca.pem"
        ca.write_text(Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC)).ca_pem)
        asked = {"keystone": url, "nova": url, "ca": str(ca), "user": "evacuator", "password": "secret"}
        self.config.write_text(
            json.dumps({**asked, "neutron": url, "marked": True, "computes": 2, "window": 600, "poll": 1})
        )

    def made(self) -> evacuator.Evacuator:
        """As Pacemaker starts it, here or on another node."""
        return evacuator.Evacuator(evacuator.Nova(json.loads(self.config.read_text())), evacuator.Rules(True, 2, 600))

    def fenced(self, name: str, since: int) -> None:
        text = self.cib.read_text()
        (line,) = (line for line in text.splitlines() if f'id="{name}"' in line and "node_fenced" in line)
        before, _, after = line.partition('node_fenced="')
        # A waiting compute may read the CIB at any moment.
        changed = self.cib.with_name("changed.xml")
        changed.write_text(text.replace(line, f'{before}node_fenced="{since}{after[after.index(chr(34)) :]}'))
        changed.replace(self.cib)

    def awaited(self, name: str) -> subprocess.Popen[bytes]:
        """What nova-compute waits for on its node."""
        return subprocess.Popen(["bash", str(FILES / "await_release.sh"), name], stderr=subprocess.DEVNULL)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.setenv("PATH", f"{os.environ['PATH']}:/usr/sbin")
    api = Api()
    with served(api) as url:
        yield Site(tmp_path, api, url)


@needs_pacemaker
def test_a_fenced_compute_is_evacuated_once_by_whoever_is_at_work_and_then_takes_instances_again(site: Site) -> None:
    api, down = site.api, [("/os-services/s-compute-1", {"forced_down": True})]
    assert not site.made().turn()
    assert api.changes == []
    site.fenced("compute-1", int(datetime.now().timestamp()))
    assert site.made().turn()
    assert api.changes == [*down, ("/servers/vm/action", {"evacuate": {}})]
    assert not site.made().turn()
    site.fenced("compute-1", 0)
    waiting = site.awaited("compute-1")
    assert not site.made().turn()
    assert waiting.poll() is None, "nova-compute would start while an instance of its node is on its way"
    api.servers["vm"], api.moves[0]["status"] = "compute-2", "done"
    assert site.made().turn()
    assert waiting.wait(100) == 0
    assert not site.made().turn()
    api.moves[0]["status"] = "completed"
    last = site.made()
    assert last.turn()
    assert api.changes[2:] == [("/os-services/s-compute-1", {"forced_down": False})]
    last.turn()
    asked = api.asked
    assert not last.turn()
    assert api.asked == asked, "nova is left alone while nothing has happened"


@needs_pacemaker
def test_what_nova_refuses_is_said_and_keeps_nothing_else(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    site.api.servers["other"] = "compute-1"
    site.api.refuses = "/servers/vm/action"
    site.fenced("compute-1", int(datetime.now().timestamp()))
    worker = site.made()
    assert [worker.turn() for _ in range(2)] == [True, False]
    assert [path for path, _ in site.api.changes[1:]] == ["/servers/other/action"]
    assert "409" in capsys.readouterr().out


@needs_pacemaker
def test_an_instance_that_was_migrating_is_evacuated_only_without_its_binding_on_the_target(site: Site) -> None:
    site.api.task, site.api.refuses = "migrating", "/bindings"
    site.fenced("compute-1", int(datetime.now().timestamp()))
    site.made().turn()
    assert site.api.changes[1:] == []
    site.api.refuses = "nothing"
    site.made().turn()
    assert [path for path, _ in site.api.changes[1:]] == ["/ports/port/bindings/compute-2", "/servers/vm/action"]


@needs_pacemaker
def test_no_evacuation_is_requested_until_nova_has_accepted_that_the_compute_is_down(site: Site) -> None:
    site.api.refuses = "/os-services/s-compute-1"
    site.fenced("compute-1", int(datetime.now().timestamp()))
    assert not site.made().turn()
    assert site.api.changes == []


@needs_pacemaker
def test_it_says_what_it_sees_and_ends_when_it_is_told_to(site: Site) -> None:
    site.fenced("compute-1", int(datetime.now().timestamp()))
    command = [sys.executable, str(FILES / "evacuator.py"), str(site.config)]
    done = subprocess.run([*command, "look"], capture_output=True, text=True, timeout=100)
    assert done.stdout.splitlines()[-1] == "2 computes, 1 fenced", done.stderr
    assert site.api.changes == []
    runtime = {**os.environ, "PYTHONPATH": str(SHARED_FILES), "RUNTIME_DIRECTORY": str(site.config.parent)}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=runtime) as process:
        assert process.stdout is not None
        assert process.stdout.readline().startswith("compute-1: fenced")
        # Unlike a cluster's CIB, this file cannot be read while the evacuator writes its hold.
        assert "compute-1: instance vm leaves\n" in process.stdout
        question = ["curl", "--disable", "--silent", "--unix-socket", str(site.config.with_name("status")), "http://a/"]
        assert subprocess.check_output(question, text=True, timeout=100) == "works"
        site.api.refuses = "os-services"
        assert subprocess.check_output(question, text=True, timeout=100).startswith("sees nothing: ")
        process.send_signal(signal.SIGTERM)
        assert process.wait(100) == 0


@pytest.mark.parametrize("demo", ["Created by halab", "the user's own project"])
def test_the_cloud_s_first_step_makes_what_is_missing_and_leaves_a_foreign_demo_project_alone(
    tmp_path: Path, demo: str
) -> None:
    made: list[Any] = []

    class Cloud(Api):
        """All that a cloud begins with is there, but no user, and no gateway of the router."""

        def answer(self, method: str, path: str, body: Any, headers: Any) -> tuple[int, Any]:
            if path.endswith("/auth/tokens"):
                kinds = ("identity", "image", "compute", "network")
                endpoints = [{"interface": "public", "url": f"http://{headers['Host']}"}]
                return 201, {"token": {"catalog": [{"type": kind, "endpoints": endpoints} for kind in kinds]}}
            if path == "/flavors":
                return 409, {}
            if method != "GET":
                made.append((path, body))
                return 201, {"role": {"id": "new"}}
            kind = path.partition("?")[0].rpartition("/")[2]
            there = {"id": kind, "name": "tiny", "status": "active", "is_default": True, "description": demo}
            there["external_gateway_info"] = None
            missing = (kind == "users" and not made) or path.endswith("=measurer")
            return 200, {kind: [] if missing else [there]}

    for name in ("vmlinux", "initrd"):
        (tmp_path / name).touch()
    ca = tmp_path / "ca.pem"
    ca.write_text(Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC)).ca_pem)
    guest = {"name": "tiny", "folder": str(tmp_path), "command_line": "", "hardware": {}}
    with served(Cloud()) as url:
        wanted = {
            "keystone": url,
            "login": {"user": "halab", "project": "admin"},
            "users": ["evacuator"],
            "roles": {"evacuator": ["admin", "measurer"]},
            "guest": guest,
        }
        wanted |= {"flavors": [{"name": "tiny"}], "network": {"name": "outer"}, "subnet": {}, "pool": {}}
        wanted |= {"demo": {"name": "demo", "network": "private", "router": "router"}}
        (tmp_path / "wanted.json").write_text(json.dumps(wanted))
        command = [sys.executable, str(SHARED_FILES / "cloud_bootstrap.py"), str(tmp_path / "wanted.json"), str(ca)]
        done = subprocess.run(command, input="admins\nsecret\ndemos\n", capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stderr
    (path, body), *roles = made
    assert (path, body["user"]["name"], body["user"]["password"]) == ("/v3/users", "evacuator", "secret")
    assert roles == [
        ("/v3/projects/projects/users/users/roles/roles", None),
        ("/v3/roles", {"role": {"name": "measurer"}}),
        ("/v3/projects/projects/users/users/roles/new", None),
        *[
            ("/v3/projects/projects/users/users/roles/roles", None),
            ("/v2.0/routers/routers", {"router": {"external_gateway_info": {"network_id": "networks"}}}),
        ]
        * (demo == "Created by halab"),
    ]
