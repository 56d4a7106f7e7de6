"""A failed test's broken cloud, imported under another name where the user's own files are missing."""

import json
import sys

import pytest

from halab import Cloud, children
from halab.host.waiting import wait_for
from halab.snapshot.passphrase import VARIABLE
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped

pytestmark = [pytest.mark.long("api"), pytest.mark.timeout(LIMIT)]
TEST = """
import subprocess, pytest

@pytest.mark.halab(set={"roles.gateway.script": "setup.sh"}, fence_proof=False, golden=False, overcommit=True)
def test_fails(cloud):
    subprocess.run(["./halab", "node", "off", "compute-1", "--stack", cloud.name], check=True)
    assert cloud.status().healthy
"""


def test_the_imported_cloud_is_as_broken_and_can_be_repaired_stopped_and_started() -> None:
    with described("collapsed", shipped("collapsed")) as template:
        project, stack = template.folder / "p", Cli("failed", template.folder, {VARIABLE: "ours"})
        (project / "setup.sh").write_text("#!/bin/sh\necho mine >/root/note\n")
        (project / "test_it.py").write_text(TEST)
        command = [sys.executable, "-m", "pytest", "-p", "halab.pytest_plugin", "--halab-export", "test_it.py"]
        said = children.ask(command, cwd=project, env=stack.environment | children.modules()).stdout
        assert "halab snapshot import" in said, said
        (project / "setup.sh").unlink()
        (file,) = project.glob("halab-logs/*/cloud.halab")
        imported = json.loads(stack.run("snapshot", "import", str(file), "-s", "failed", "--overcommit", "--json"))
        try:
            assert len(stack.containers()) == 5
            assert "compute-1" in stack.run("status", code=1)
            with Cloud(stack.workspace) as cloud:
                assert wait_for(lambda: cloud.status().serves, 150)
                assert stack.ssh("gateway-1", "cat /root/note") == "mine"
                stack.run("node", "on", "compute-1")
                assert 'name="stonith-action" value="off"' not in stack.ssh("controller-1", "cibadmin --query")
            stack.run("stop")
            assert "was started as it was" in stack.run("up", "--overcommit", code=1)
            stack.run("status")
        finally:
            stack.run("snapshot", "rm", imported["snapshot"])
