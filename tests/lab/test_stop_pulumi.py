"""`halab stop` under the Pulumi CLI, on the architecture whose database no Pacemaker restarts."""

from dataclasses import replace

import pytest

from tests.engine.cli import build, home
from tests.engine.example_project import changes
from tests.lab.cli import LIMIT
from tests.lab.cloud import described, shipped
from tests.lab.support.plain_pulumi import UP, pulumi

pytestmark = [*build.needed(), pytest.mark.long("pulumi"), pytest.mark.timeout(LIMIT)]


def test_pulumi_up_starts_a_stopped_cloud_and_pulumi_destroy_removes_one() -> None:
    with described("keepalived", shipped("keepalived")) as made:
        stack = replace(made, settings=home.settings(made.folder))
        for line in ("stack init keepalived", "config set overcommit true", f"{UP} --skip-preview"):
            pulumi(stack, line)
        stack.ssh("controller-1", "mysql -e 'CREATE DATABASE kept'")
        stack.run("stop")
        assert changes(pulumi(stack, UP)) == set()
        stack.run("status")
        assert "kept" in stack.ssh("controller-2", "mysql -e 'SHOW DATABASES'")
        stack.run("stop")
        pulumi(stack, "destroy --yes --skip-preview")
        stack.down()
