"""`halab node` on the default cloud."""

from __future__ import annotations

import json
import time

import pytest

from halab import Cloud, children
from halab.project import ROOT
from halab.stack.connection import undo
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import down, own_cloud, sh

pytestmark = [
    pytest.mark.long("incidents"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


def node(cloud: Cloud, line: str) -> str:
    print(output := cli(cloud).run("node", *line.split()))
    return output


def reaches(cloud: Cloud, source: str, target: str) -> bool:
    connect = f"timeout 3 bash -c '</dev/tcp/{cloud.node(target).address}/22'"
    return cloud.node(source).run(connect, check=False, timeout=30).status == 0


def assert_undone(cloud: Cloud) -> None:
    assert not undo.pending(cloud.workspace.paths)
    assert all(one.power_state().runs for one in cloud.nodes)
    assert "stonith-action" not in sh(cloud, "controller-1", "cibadmin --query --scope crm_config")
    with cloud.network():
        assert "halab-" not in children.ask(["ebtables-nft", "-L"]).stdout


def damage(cloud: Cloud) -> None:
    for line in ("off controller-3", "freeze gateway-1", "cut compute-1", "cut storage-1 --from gateway-1"):
        node(cloud, line)


def test_each_verb_lasts_until_its_opposite(cloud: Cloud) -> None:
    for do, opposite in (("cut", "join"), ("cut --from controller-1", "join"), ("freeze", "thaw"), ("off", "on")):
        node(cloud, f"{do} gateway-1")
        assert not reaches(cloud, "controller-1", "gateway-1")
        assert reaches(cloud, "controller-2", "gateway-1") == ("--from" in do)
        node(cloud, f"{opposite} gateway-1")
        assert reaches(cloud, "controller-1", "gateway-1")
    boot = sh(cloud, "gateway-1", "cat /proc/sys/kernel/random/boot_id")
    node(cloud, "reboot gateway-1")
    assert sh(cloud, "gateway-1", "cat /proc/sys/kernel/random/boot_id") != boot
    for verb in ("freeze", "cut", "off", "on"):
        node(cloud, f"{verb} gateway-1")
    time.sleep(3)
    assert not reaches(cloud, "controller-1", "gateway-1"), "a cut outlasts a restart"
    node(cloud, "join gateway-1")
    assert_undone(cloud)


def test_a_watch_keeps_a_member_off_then_powers_it_on_and_fails_for_a_missed_goal(cloud: Cloud) -> None:
    cloud.wait_healthy(120)
    options = "--name mine --goal token=60 --goal healthy=1 --limit 150 --json"
    command = (str(ROOT / "halab"), "node", "off", "controller-1")
    print(output := cli(cloud).run("fault", "watch", *options.split(), "--", *command, code=1))
    result, _ = json.JSONDecoder().raw_decode(output)
    assert (result["fault"], result["ok"], result["missed"]) == ("mine", True, ["well"])
    assert any("controller-1 is powered on" in text for _, text in result["events"]), "its cluster left it off"
    assert result["probes"]["rpc"]["outage"] < result["fenced"]["controller-1"], "the probe ran on a survivor"
    assert_undone(cloud)


def test_up_undoes_every_verb(cloud: Cloud) -> None:
    damage(cloud)
    print(cli(cloud).run("up", "--no-fence-proof", "--no-golden", "--overcommit"))
    assert cloud.status().healthy
    assert_undone(cloud)


def test_members_that_were_all_off_form_their_cluster_again(cloud: Cloud) -> None:
    node(cloud, "off controller-1")
    node(cloud, "off controller-2 controller-3")
    node(cloud, "on controller-1 controller-2 controller-3")
    cloud.wait_healthy(180)
    assert_undone(cloud)


def test_a_restore_and_down_leave_nothing_of_any_verb(cloud: Cloud) -> None:
    cloud.snapshot("before")
    damage(cloud)
    cli(cloud).run("snapshot", "restore", "before", "--overcommit")
    assert_undone(cloud)
    damage(cloud)
    down(cloud)
