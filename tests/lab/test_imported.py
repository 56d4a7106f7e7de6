"""Clouds from the files of three deployers and from a hand-written one come up verified, with their values."""

from __future__ import annotations

import pytest

from halab.project import ROOT
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.own_changes import UP

pytestmark = [pytest.mark.long("imports"), pytest.mark.timeout(LIMIT)]
SAMPLES = ROOT / "tests/pure/fixtures/native"
VARIABLE = "mysql -NBe 'SELECT @@{}'"
STATISTICS = "socat stdio /run/haproxy/admin.sock <<<'show stat'"
#: By style: a command on a controller, and what it prints.
IN_FORCE = {
    "by-hand": (f"{STATISTICS} | awk -F, '/^galera-controller-1,controller-1,/ {{print $37}}'", "L4OK"),
    "kolla": (VARIABLE.format("innodb_flush_log_at_trx_commit"), "0"),
    "kolla-overrides": (VARIABLE.format("wait_timeout"), "3600"),
    "osa": ("rabbitmqctl eval 'application:get_env(rabbit, heartbeat).'", "{ok,640}"),
    "tripleo": ("corosync-cmapctl -g totem.token", "totem.token (u32) = 10000"),
}


@pytest.mark.parametrize("style", IN_FORCE)
def test_a_deployer_s_files_give_a_verified_cloud_with_their_values(style: str) -> None:
    with described("collapsed", shipped("collapsed")) as project:
        (project.folder / "p/stacks/Pulumi.keepalived.yaml").write_text(shipped("keepalived"))
        lab = Cli("mine", project.folder, {"HALAB_DOMAIN_TYPE": "lxc"})
        lab.run("new", "mine", "--config", str(SAMPLES / style))
        built = lab.json(*UP)
        assert built["ok"]
        assert built["checks"]
        command, printed = IN_FORCE[style]
        assert lab.ssh("controller-1", command) == printed
