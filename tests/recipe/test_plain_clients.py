"""An operator's client files and variables do not reach the clients in halab's scripts."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.components.services import galera
from halab.stack.connection.remote import Remote, ScriptResult

ROOT = Path(__file__).parents[2]
VARIABLES = ("MYSQL_HOST", "RABBITMQ_NODENAME", "OS_CLOUD", "CEPH_ARGS", "CIB_shadow", "https_proxy", "ALL_PROXY")
OWN_MEMBER = {"--protocol=socket", "--socket=/run/mysqld/mysqld.sock"}


def bash(script: str, folder: Path, **variables: str) -> str:
    """Its output, with `folder` as the home and first in the path."""
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "HOME": str(folder), **variables}
    return subprocess.run(["bash", "-s"], input=script, env=environment, capture_output=True, text=True).stdout


def install(program: Path, body: str) -> None:
    program.parent.mkdir(parents=True, exist_ok=True)
    program.write_text(f"#!/bin/bash\n{body}\n")
    program.chmod(0o755)


@pytest.fixture
def url() -> Iterator[str]:
    """A server that answers with the target of the request, which is a whole URL if it was taken for a proxy."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{self.path}".encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_h5_curl_follows_neither_a_curlrc_nor_a_proxy_variable(url: str, tmp_path: Path) -> None:
    request = f"curl -sS {url}/direct"
    assert bash(request, tmp_path, http_proxy=url) == f"{url}/direct"
    (tmp_path / ".curlrc").write_text(f"proxy = {url}\n")
    assert bash(request, tmp_path) == f"{url}/direct"
    assert bash(PLAIN_CLIENTS + request, tmp_path, http_proxy=url) == "/direct"


def test_h5_a_step_loses_the_operator_s_variables_and_keeps_its_own(tmp_path: Path) -> None:
    script = galera.RECIPE.script("test", {"CIB_FILE": "own"}, ()).replace('run_action "$@"', "env")
    names = {line.partition("=")[0] for line in bash(script, tmp_path, **dict.fromkeys(VARIABLES, "x")).splitlines()}
    assert names & {*VARIABLES, "CIB_FILE"} == {"CIB_FILE"}


def test_h5_scripts_and_the_galera_agent_ask_their_own_member_and_read_no_option_file(tmp_path: Path) -> None:
    install(tmp_path / "mysql", 'echo "$@"')
    install(tmp_path / "resource.d/heartbeat/galera", "mysql -h elsewhere")
    of_script = bash(f"{PLAIN_CLIENTS}mysql", tmp_path).split()
    of_agent = bash(f"bash {galera.AGENT} monitor", tmp_path, OCF_ROOT=str(tmp_path)).split()
    for arguments in (of_script, of_agent):
        assert arguments[0] == "--no-defaults"
        assert set(arguments) >= OWN_MEMBER
    assert of_agent.index("--host=localhost") > of_agent.index("elsewhere")


def test_h5_no_script_starts_a_client_past_the_functions() -> None:
    bypass = re.compile(
        r"\b(timeout|limited|xargs|exec|env|setpriv|runuser)\b[^|;&#\n]* (mysql|mariadb|curl|rabbitmqctl) +-"
    )
    scripts = [path for folder in ("components", "src/halab") for path in (ROOT / folder).rglob("*.sh")]
    assert bypass.search("timeout 20 mysql -N")
    assert [path.name for path in scripts if bypass.search(path.read_text())] == []


def test_h5_only_an_operator_s_own_script_keeps_the_node_s_client_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    async def echo(_: Remote, node: str, script: str) -> ScriptResult:
        return ScriptResult(0, script, "")

    monkeypatch.setattr(Remote, "_execute", echo)
    remote = Remote({}, Path(), Path())
    assert asyncio.run(remote.run("node", "mysql")) == f"{PLAIN_CLIENTS}mysql"
    assert asyncio.run(remote.execute("node", "mysql", as_operator=True)).stdout == "mysql"
