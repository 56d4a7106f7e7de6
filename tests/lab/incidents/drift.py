"""Edits by hand on the default cloud: `status --drift` names them, `up --repair` undoes them, and `up` spares them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
import yaml

from halab import Cloud
from halab.components.services import keystone
from tests.lab.cli import cli
from tests.lab.cloud import sh

UP = ("up", "--overcommit", "--no-golden", "--no-fence-proof", "--no-verify")
MINE = '<primitive id="mine" class="ocf" provider="pacemaker" type="Dummy"/>'
DROP_IN = "/etc/systemd/system/dnsmasq.service.d/mine.conf"


def drift(cloud: Cloud, code: int = 1) -> Any:
    found = json.JSONDecoder().raw_decode(cli(cloud).run("status", "--drift", "--json", code=code))[0]
    assert found["unknown"] == []
    return found["drift"]


@contextmanager
def own_resource(cloud: Cloud) -> Iterator[None]:
    sh(cloud, "controller-1", f"cibadmin --create --scope resources --xml-text '{MINE}'")
    try:
        yield
    finally:
        sh(cloud, "controller-1", "crm_resource --resource mine --delete --resource-type primitive")


@contextmanager
def changed_timer(cloud: Cloud) -> Iterator[None]:
    file = cli(cloud).workspace.file
    text = file.read_text()
    tree = yaml.safe_load(text)
    tree["config"]["halab:stack"].setdefault("timers", {})["recheck"] = 77
    file.write_text(yaml.safe_dump(tree, sort_keys=False))
    try:
        yield
    finally:
        file.write_text(text)
        cli(cloud).run(*UP)


def cluster_property(cloud: Cloud, name: str) -> str:
    return sh(cloud, "controller-2", f"crm_attribute --type crm_config --name {name} --query --quiet")


class TestDrift:
    @pytest.mark.thorough
    def test_an_untouched_cloud_has_no_drift(self, cloud: Cloud) -> None:
        assert cli(cloud).run("status", "--drift") == f"{cloud.name} has no drift\n"

    @pytest.mark.thorough
    def test_five_edits_are_named_exactly_and_a_repair_undoes_them_and_nothing_else(self, cloud: Cloud) -> None:
        key = "/etc/keystone/fernet-keys/0"
        started = "systemctl show --value --property ExecMainStartTimestampMonotonic placement-api"
        before = sh(cloud, "controller-2", started)
        with own_resource(cloud):
            try:
                # The same key with a newline: the file differs as after a rotation, and no token suffers.
                sh(cloud, "controller-3", f"cp -p {key} /run/key && echo >>{key} && chmod 666 /etc/hosts")
                sh(cloud, "controller-2", "echo '# mine' >>/etc/placement/placement.conf")
                sh(
                    cloud,
                    "gateway-1",
                    f"mkdir -p {DROP_IN.rpartition('/')[0]} && printf '[Service]\\nNice=5\\n' >{DROP_IN}",
                )
                sh(cloud, "controller-1", "systemctl stop galera-check && crm_attribute -n stonith-enabled -v false")
                named = drift(cloud)
            finally:
                repaired = cli(cloud).json(*UP, "--repair")
                spared = sh(
                    cloud, "controller-3", f"cmp -s /run/key {key} || echo spared; cat /run/key >{key}; rm /run/key"
                )
            assert sh(cloud, "controller-1", "crm_resource --list-raw | grep -x mine") == "mine"
        assert sorted((one["where"], one["subject"], one["problem"]) for one in named) == sorted(
            [
                ("controller-1", "galera-check.service", "is stopped"),
                ("controller-2", "/etc/placement/placement.conf", "has other content"),
                ("controller-3", "/etc/hosts", "has mode 0666, should be 0644"),
                ("gateway-1", "dnsmasq.service", f"is overridden by {DROP_IN}"),
                (cloud.topology.clusters[0].name, "property stonith-enabled", "is false, should be true"),
            ]
        )
        assert (repaired["repaired"], repaired["not_repaired"], spared) == (named, [], "spared")
        assert drift(cloud, code=0) == []
        assert sh(cloud, "controller-2", started) != before, "placement runs with the repaired file"
        cli(cloud).run("status")

    @pytest.mark.thorough
    def test_a_changed_package_is_named_with_the_command_that_replaces_its_node(self, cloud: Cloud) -> None:
        version = sh(cloud, "compute-1", "dpkg-query --show nano").split()[1]
        # The nodes reach no archive: this is what an upgrade leaves in dpkg's database.
        upgrade = "sed -i.before '/^Package: nano$/,/^$/ s/^Version: .*/Version: 99-1/' /var/lib/dpkg/status"
        sh(cloud, "compute-1", upgrade)
        try:
            said = cli(cloud).run("status", "--drift", code=1).splitlines()
        finally:
            sh(cloud, "compute-1", "mv /var/lib/dpkg/status.before /var/lib/dpkg/status")
        assert said == [
            f"compute-1: package nano is 99-1, the image has {version}",
            f"{cloud.name} has drifted: 1 difference",
            f"next: ./halab replace compute-1 --stack {cloud.name}",
        ]

    @pytest.mark.long("incidents", alone=True)
    def test_a_push_spares_the_users_resource_names_what_it_resets_and_waits_for_maintenance(
        self, cloud: Cloud
    ) -> None:
        reset = "property no-quorum-policy is freeze, should be stop"
        sh(cloud, "controller-1", "pcs resource create mine ocf:pacemaker:Dummy")
        try:
            with changed_timer(cloud):
                try:
                    sh(cloud, "controller-1", "pcs property set no-quorum-policy=freeze maintenance-mode=true")
                    foreseen = cli(cloud).json("preview")
                    refused = cli(cloud).run(*UP, code=2)
                    assert cluster_property(cloud, "cluster-recheck-interval") != "77s"
                    assert "77s" not in sh(cloud, "controller-2", "cat /etc/halab/cib-initial.xml")
                finally:
                    sh(cloud, "controller-1", "pcs property set maintenance-mode=false")
                assert [line.partition(": ")[2] for line in foreseen["resets"]] == [reset]
                assert foreseen["refusals"][0] in refused
                assert "pcs property set maintenance-mode=false" in refused
                assert reset in cli(cloud).run(*UP)
                assert cluster_property(cloud, "no-quorum-policy") == "stop"
                assert cluster_property(cloud, "cluster-recheck-interval") == "77s"
                assert "is running on" in sh(cloud, "controller-1", "crm_resource --locate --resource mine")
                assert drift(cloud, code=0) == []
        finally:
            sh(cloud, "controller-1", "pcs resource delete mine")

    @pytest.mark.long("incidents", alone=True)
    def test_a_repair_restores_halabs_account(self, cloud: Cloud) -> None:
        cli(cloud).openstack(f"user set --disable {keystone.HALAB.name}")
        try:
            cli(cloud).run("status", code=1)
        finally:
            cli(cloud).run(*UP, "--repair")
        cli(cloud).run("status")

    @pytest.mark.long("incidents", alone=True)
    def test_a_repair_restarts_database_and_broker_through_pacemaker(self, cloud: Cloud) -> None:
        files = "/etc/mysql/mariadb.conf.d/99-halab.cnf /etc/rabbitmq/rabbitmq.conf"
        try:
            sh(cloud, "controller-2", f"echo '# mine' | tee -a {files}")
            named = drift(cloud)
        finally:
            said = cli(cloud).run(*UP, "--repair")
        assert [one["subject"] for one in named] == files.split()
        assert "controller-2: restarted galera-clone" in said
        assert "controller-2: restarted rabbitmq-clone" in said
        assert drift(cloud, code=0) == []
        cli(cloud).run("status")

    @pytest.mark.long("incidents", alone=True)
    def test_a_repair_brings_back_a_member_whose_cluster_was_stopped(self, cloud: Cloud) -> None:
        try:
            sh(cloud, "controller-3", "timeout 60 systemctl stop corosync")
            named = drift(cloud)
        finally:
            cli(cloud).run(*UP, "--repair")
        assert [(one["subject"], one["problem"]) for one in named] == [("corosync.service", "is stopped")]
        assert drift(cloud, code=0) == []
        cli(cloud).run("status")
