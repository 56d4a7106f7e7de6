"""The Python API on a healthy `collapsed` cloud. Each test leaves that cloud healthy."""

from __future__ import annotations

import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import halab


@pytest.mark.thorough
class TestApi:
    def test_a_script_gives_its_output_and_a_failure_or_a_timeout_raises(self, cloud: halab.Cloud) -> None:
        node = cloud.node("controller-2")
        assert node.run("hostname --short").stdout == "controller-2\n"
        assert node.run("exit 3", check=False).status == 3
        with pytest.raises(halab.RemoteError, match="controller-2: exit 3: broken"):
            node.run("echo broken >&2; exit 3")
        with ThreadPoolExecutor(1) as pool:
            patient = pool.submit(node.run, "sleep 2; echo survived")
            time.sleep(0.3)
            with pytest.raises(halab.RemoteError, match="no answer within 1 s"):
                node.run("sleep 3", timeout=1)
            assert patient.result().stdout == "survived\n"

    def test_a_row_written_through_the_vip_is_on_every_member(self, cloud: halab.Cloud) -> None:
        cloud.sql("CREATE DATABASE halab_api")
        try:
            cloud.sql("CREATE TABLE halab_api.t (word VARCHAR(9) PRIMARY KEY)")
            cloud.sql("INSERT INTO halab_api.t VALUES (%s)", args=["it's"])
            for node in cloud.nodes:
                if "galera" in node.services:
                    with cloud.mysql(node, database="halab_api") as database, database.cursor() as cursor:
                        cursor.execute("SET wsrep_sync_wait = 1")
                        cursor.execute("SELECT @@wsrep_node_name, word FROM t")
                        assert cursor.fetchall() == ((node.name, "it's"),)
        finally:
            cloud.sql("DROP DATABASE halab_api")
        with pytest.raises(halab.HalabError, match=r"the database VIP of .*halab_api"):
            cloud.sql("SELECT * FROM halab_api.t")
        with pytest.raises(halab.RefusedError, match="runs no database"):
            cloud.sql("SELECT 1", "gateway-1")

    def test_openstack_works_from_threads_despite_proxies_and_another_cloud_s_variables(
        self, cloud: halab.Cloud, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        with socket.create_server(("127.0.0.1", 0)) as proxy:
            for name in ("https_proxy", "HTTPS_PROXY", "OS_AUTH_URL"):
                monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
            for name in ("OS_CLOUD", "OS_PASSWORD", "REQUESTS_CA_BUNDLE"):
                monkeypatch.setenv(name, "another")
            identity = cloud.openstack(timeout=30).identity
            with ThreadPoolExecutor(3) as pool:
                found = list(pool.map(lambda _: [project.name for project in identity.projects()], range(3)))
        assert all("admin" in names for names in found)

    def test_only_the_block_of_network_is_in_the_cloud_s_namespace(self, cloud: halab.Cloud) -> None:
        before = os.readlink("/proc/thread-self/ns/net")
        with cloud.network(), socket.create_connection((cloud.node("gateway-1").address, 22), 10) as ssh:
            assert ssh.recv(4) == b"SSH-"
        assert os.readlink("/proc/thread-self/ns/net") == before

    def test_a_paused_node_is_in_the_status_until_it_is_resumed(self, cloud: halab.Cloud) -> None:
        node = cloud.node("gateway-1")
        node.pause()
        try:
            assert node.power_state().state == "paused"
            assert not cloud.status().healthy
        finally:
            node.resume()
        cloud.wait_healthy(60)

    def test_the_logs_have_every_node_s_journal_and_no_password(self, cloud: halab.Cloud, tmp_path: Path) -> None:
        password = cloud.connection.keys.secrets.value("KEYSTONE_ADMIN")
        cloud.node("controller-1").run(f"logger planted {password}; journalctl --sync")
        files = cloud.logs(tmp_path)
        assert {tmp_path / "nodes" / f"{node.name}.log" for node in cloud.nodes} <= set(files)
        assert b"planted [secret]" in (tmp_path / "nodes" / "controller-1.log").read_bytes()
        assert not any(password.encode() in file.read_bytes() for file in files)

    def test_verify_and_recover_return_their_results_and_print_nothing(
        self, cloud: halab.Cloud, capfd: pytest.CaptureFixture[str]
    ) -> None:
        lines: list[halab.Progress] = []
        workspace = cloud.connection.workspace
        with halab.Cloud.attach(
            cloud.name, project=workspace.project, state=workspace.state, progress=lines.append
        ) as same:
            assert same.verify("gateway").ok
            assert [member.serves for member in same.recover(dry_run=True).databases] == [True] * 3
        assert any(line.text.startswith("verify: ") and line.level == "success" for line in lines)
        assert capfd.readouterr() == ("", "")
        assert cloud.node("gateway-1").power_state().runs, "an attached cloud outlives the block"
