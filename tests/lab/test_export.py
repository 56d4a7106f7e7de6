"""A cloud that outlives its run: stopped and started again, or exported and imported by a new installation."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from halab import Cloud
from halab.snapshot.passphrase import VARIABLE
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import down, own_cloud, sh
from tests.lab.support.colleague import PASSPHRASE, new_installation

pytestmark = [
    pytest.mark.long("api"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


@pytest.fixture
def elsewhere() -> Iterator[tuple[Callable[..., str], Path]]:
    with new_installation() as installed:
        yield installed


def test_a_stopped_cloud_uses_no_memory_and_the_next_up_has_its_data_and_the_edited_file(cloud: Cloud) -> None:
    stack, checks = cli(cloud), "grep -w inter /etc/haproxy/haproxy.cfg"
    before = sh(cloud, "controller-1", checks)
    cloud.sql("CREATE DATABASE kept")
    cloud.close()
    print(stack.run("stop"), stack.run("list"))
    assert stack.hypervisor.processes() == []
    assert json.loads(stack.run("stop", "--json"))["nodes"] == []
    assert [(row["condition"], row["memory"]) for row in stack.json("list")["stacks"][:1]] == [("stopped", 0)]
    for command in ("status", "ssh", "snapshot save now"):
        assert "stopped, with its data" in stack.run(*command.split(), code=2)
    tree = yaml.safe_load(stack.workspace.file.read_text())
    tree["config"]["halab:stack"]["timers"] = {"haproxy_check": 4}
    stack.workspace.file.write_text(yaml.safe_dump(tree, sort_keys=False))
    assert stack.json("preview")["failures"] == []
    assert stack.json("up", "--no-fence-proof", "--overcommit")["health"] == "healthy"
    assert ("kept",) in cloud.sql("SHOW DATABASES")
    assert sh(cloud, "controller-1", checks) != before


def test_a_new_installation_gets_a_token_from_the_imported_cloud_and_has_nothing_to_change(
    cloud: Cloud, elsewhere: tuple[Callable[..., str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    colleague, folder = elsewhere
    stack, file = cli(cloud), folder / "cloud.halab"
    monkeypatch.setenv(VARIABLE, PASSPHRASE)
    sh(cloud, "controller-2", "echo mine >/root/note; rm /etc/issue")
    stack.run("snapshot", "save", "before")
    print(stack.run("snapshot", "export", "before", str(file)))
    down(cloud)
    began = time.monotonic()
    print(colleague("snapshot", "import", file, "--overcommit"))
    client = Path(sys.executable).with_name("openstack")  # The installation borrows its dependencies.
    assert colleague("env", "--", client, "token", "issue", "-f", "value", "-c", "id").startswith("gAAAA")
    took, size = time.monotonic() - began, file.stat().st_size
    print(f"[lab] a token {took:.0f} s after the import began, from {size} bytes")
    assert took < 150
    assert size < 1.5e9
    assert colleague("ssh", "controller-2", "--", "test ! -e /etc/issue && cat /root/note") == "mine\n"
    assert json.loads(colleague("up", "--no-fence-proof", "--overcommit", "--json"))["changed"] is False
    assert not (folder / "c/layers").exists()
    colleague("stop")
    colleague("down")
    colleague("snapshot", "rm", "before")
    assert list(folder.glob("c/imported/*")) == []
