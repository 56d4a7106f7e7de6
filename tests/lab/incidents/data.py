"""`up` and `recover` report only what they have seen, and `replace` loses no data unasked."""

from __future__ import annotations

import re
import shlex
import signal
import subprocess
from pathlib import Path

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.host.waiting import wait_for
from halab.project import ROOT
from tests.lab.cli import cli
from tests.lab.cloud import sh, undone

UP = ("up", "--overcommit", "--no-golden", "--no-fence-proof")
DECLARE = """rabbitmqctl --quiet eval '
    Name = rabbit_misc:r(<<"/">>, queue, <<"%s">>),
    {new, _} = rabbit_amqqueue:declare(Name, true, false, [%s], none, <<"test">>), ok.'
"""
CLASSIC, QUORUM = (f'{{<<"x-queue-type">>, longstr, <<"{kind}">>}}' for kind in ("classic", "quorum"))
DELETE = "rabbitmqctl --quiet delete_queue %s"


def follow(cloud: Cloud, said: str) -> None:
    """Runs the command that the output names as the next one."""
    named = re.search(r"^next: \./halab (.*?)(?: \([^()]*\))?$", said, re.MULTILINE)
    assert named, said
    arguments = shlex.split(named[1])
    cli(cloud).run(*arguments, *(UP[1:] if arguments[0] == "up" else ()))


class TestNoFalseSuccessAndNoLoss:
    @pytest.mark.thorough
    def test_replace_refuses_and_names_the_queues_and_tables_that_the_node_alone_holds(self, cloud: Cloud) -> None:
        make = (
            DECLARE % ("orders", CLASSIC)
            + DECLARE % ("safe", QUORUM)
            + "mysql -e 'CREATE DATABASE shop; CREATE TABLE shop.cart (n INT) ENGINE=MyISAM;"
            " CREATE TABLE shop.unused (n INT) ENGINE=Aria; INSERT INTO shop.cart VALUES (1)'"
        )
        remove = f"{DELETE % 'orders'} & {DELETE % 'safe'}; wait; mysql -e 'DROP DATABASE IF EXISTS shop'"
        before = cli(cloud).containers()
        with undone(cloud, "controller-3", make, remove):
            said = cli(cloud).run("replace", "controller-3", "--yes", code=2)
        assert re.findall(r"alone holds (.*)", said) == [
            "the classic queue orders in vhost / (0 messages)",
            "the rows of the non-replicated table shop.cart",
        ]
        assert "./halab replace controller-3 --discard-data" in said
        assert "could not be asked" not in said
        assert cli(cloud).containers() == before

    @pytest.mark.long("incidents", alone=True)
    def test_up_fails_on_a_dead_vip_and_the_command_that_it_names_helps(self, cloud: Cloud) -> None:
        vip = next(one.resource for one in cloud.topology.vips if Service.KEYSTONE in one.services)
        with undone(cloud, "controller-1", f"pcs resource disable {vip} --wait", f"pcs resource enable {vip}"):
            said = cli(cloud).run(*UP, code=1)
            assert "does not serve" in said
            follow(cloud, said)
            cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_up_and_recover_fail_without_a_database_and_the_command_that_they_name_helps(self, cloud: Cloud) -> None:
        stop = "pcs resource disable galera-clone --wait"
        with undone(cloud, "controller-1", stop, "pcs resource enable galera-clone"):
            said = cli(cloud).run(*UP, code=1)
            assert "galera: no member serves" in cli(cloud).run("recover", "--dry-run", code=1)
            follow(cloud, said)
            cli(cloud).run("recover")
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_recover_names_the_member_in_standby_that_galera_waits_for(self, cloud: Cloud) -> None:
        # The last member to leave could start alone, so that is the one in standby.
        ban = "pcs resource ban galera-clone controller-{} --wait"
        damage = (
            f"{ban.format(1)} && {ban.format(2)} && pcs node standby controller-3 --wait;"
            " pcs resource clear galera-clone"
        )
        with undone(cloud, "controller-1", damage, "pcs resource clear galera-clone; pcs node unstandby controller-3"):
            said = cli(cloud).run("recover", code=1)
            assert "galera: no member serves; Pacemaker waits for controller-3 (" in said
            assert "Pacemaker's agents choose" in cli(cloud).run("recover", "--trust", "controller-1", code=2)
            follow(cloud, said)
            cli(cloud).run("recover")
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_after_two_controllers_were_off_up_brings_the_cloud_back_without_failure_records(
        self, cloud: Cloud
    ) -> None:
        try:
            for name in ("controller-2", "controller-3"):
                cloud.node(name).power_off()
            said = cli(cloud).run("recover", code=1)
            assert "Pacemaker waits for controller-2" in said
            assert "next: ./halab up" in said
        finally:
            document = cli(cloud).json(*UP)
        assert document["health"] == "healthy"
        assert "<failure " not in sh(cloud, "controller-1", "crm_mon -1 --output-as=xml")
        cli(cloud).run("status")

    @pytest.mark.long("incidents", alone=True)
    def test_a_replace_that_is_interrupted_leaves_fencing_on_and_up_finishes_it(self, cloud: Cloud) -> None:
        query = "crm_attribute --name stonith-enabled --query --quiet"
        command = [str(ROOT / "halab"), "replace", "controller-3", "--yes", "--discard-data"]
        sh(cloud, "controller-3", DECLARE % ("orders", CLASSIC))
        old = cli(cloud).containers()["controller-3"]
        process = subprocess.Popen(command, env=cli(cloud).environment, stdout=subprocess.PIPE, text=True)
        try:
            assert wait_for(lambda: not Path(f"/proc/{old}").exists() or process.poll() is not None, 180)
            process.send_signal(signal.SIGINT)
            said, _ = process.communicate(timeout=300)
            assert "the classic queue orders in vhost / (0 messages): discarded" in said
            assert "was paused for controller-3, and is on again" in said
            assert sh(cloud, "controller-1", query) == "true"
        finally:
            process.kill()
            cli(cloud).run(*UP)
        cloud.wait_healthy(300)
