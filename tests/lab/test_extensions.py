"""The example designate: as a package beside an installed halab, and as a folder under plain `pulumi up`.

The tests of a class share a cloud, and run in order.
"""

from __future__ import annotations

import base64
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from halab import Cloud
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.verify.checks import instances
from halab.verify.client import User
from halab.verify.command import context
from tests.engine import installation
from tests.engine.cli import build
from tests.lab import own_fault
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described, shipped
from tests.lab.support.own_changes import change
from tests.lab.support.plain_pulumi import UP, pulumi, with_pulumi

pytestmark = [*build.needed(), pytest.mark.long("extensions"), pytest.mark.timeout(2 * LIMIT)]

EXAMPLE = ROOT / "examples/designate"
ZONE, NAME, ADDRESS = "lab.example.org.", "www.lab.example.org.", "192.0.2.80"
_RESOLVER = Path(__file__).with_name("resolver.sh")


def name_servers(cloud: Cloud) -> list[str]:
    return [node.address for node in cloud.nodes if "designate" in node.services]


def assert_a_new_record_resolves_from_an_instance(lab: Cli) -> None:
    """The zone and the instance stay."""
    with attach(lab) as cloud:
        dns, connection = cloud.openstack().dns, cloud.connection
        zone = dns.create_zone(name=ZONE, email="halab@example.org")
        dns.create_recordset(zone, name=NAME, type="A", records=[ADDRESS])
        user = User(context(connection))
        user_data = base64.b64encode(_RESOLVER.read_bytes()).decode()
        server, address = connection.wait(instances.boot(user, "resolver", user_data=user_data))
        connection.wait(instances.answering(user, server, address))

        def everywhere() -> bool:
            pages = [f"/cgi-bin/resolve?{NAME}&{name_server}" for name_server in name_servers(cloud)]
            answers = [connection.wait(instances.says(user.context, address, page)) for page in pages]
            return bool(answers) and all(f"Address: {ADDRESS}" in answer for answer in answers)

        assert wait_for(everywhere, 120, 2)


def assert_is_verified(lab: Cli) -> None:
    checks = lab.json("verify")["checks"]
    assert [check["ok"] for check in checks if check["check"].startswith("designate")] == [True, True]


@contextmanager
def installed_cloud(text: str) -> Iterator[Cli]:
    """The cloud of that stack file, built by an installed halab with the example as a package."""
    with described("dns", text) as made:
        environment = installation.install(made.folder)
        installation.run(environment / "bin/python", "-m", "pip", "install", "--quiet", EXAMPLE, cwd=made.folder)
        for file in (made.folder / "p").iterdir():  # The project of an installed halab has only stacks/.
            if file.name != "stacks":
                file.unlink()
        change(made, f"extensions: [halab-designate, {own_fault.EXAMPLE}]")
        installed = replace(made, launcher=environment / "bin/halab", settings={"PYTHONPATH": ""})
        try:
            installed.run("up", "--overcommit", "--no-golden", "--no-fence-proof")
            yield installed
        finally:
            installed.run("down")


class TestWithInstances:
    @pytest.fixture(scope="class")
    @staticmethod
    def lab() -> Iterator[Cli]:
        with installed_cloud((EXAMPLE / "Pulumi.dns.yaml").read_text()) as made:
            yield made

    def test_a_cloud_with_an_installed_extension_is_verified_and_needs_no_change(self, lab: Cli) -> None:
        assert_is_verified(lab)
        assert lab.json("preview")["steps"] == []
        assert "designate" in [line["service"] for line in lab.json("status")["services"]]

    def test_a_record_resolves_from_an_instance_until_a_reset_removes_its_zone(self, lab: Cli) -> None:
        assert_a_new_record_resolves_from_an_instance(lab)
        lab.reset()
        with attach(lab) as cloud:
            assert list(cloud.openstack().dns.zones()) == []
            for name_server in name_servers(cloud):
                assert "status: REFUSED" in lab.ssh("controller-1", f"dig @{name_server} {NAME}")

    def test_status_and_down_work_when_the_extension_is_broken(self, lab: Cli) -> None:
        (package,) = lab.folder.glob("venv/lib/*/site-packages/halab_designate")
        (package / "__init__.py").write_text("def (\n")
        (line,) = lab.run("preview", code=2).strip().splitlines()
        assert line.endswith("halab_designate/__init__.py:1: SyntaxError: invalid syntax")
        assert lab.json("status")["well"]
        shutil.rmtree(package)
        lab.ssh("controller-1", "systemctl stop designate-mdns")
        assert "designate-mdns" in lab.run("status", code=1)
        lab.down()


class TestUnderFaults:
    """The cloud has no nova and no neutron: with those and their probes, two cores are saturated before any fault."""

    @pytest.fixture(scope="class")
    @staticmethod
    def lab() -> Iterator[Cli]:
        with installed_cloud(shipped("collapsed").replace("placement]", "placement, redis, designate]")) as made:
            yield made

    def test_no_acknowledged_record_is_lost_with_a_node(self, lab: Cli) -> None:
        result = lab.json("fault", "run", "node-lost", "--no-restore")
        print(f"[lab] node-lost: {result['probes']['records']}; {result['checks']}")
        (check,) = (check for check in result["checks"] if check["check"].startswith("designate"))
        assert check["ok"], check
        assert not check["evidence"].startswith("0 of 0 ")

    def test_a_fault_of_ten_lines_runs_and_is_compared(self, lab: Cli) -> None:
        own_fault.assert_runs_and_is_compared(lab)


def test_plain_pulumi_adds_the_service_to_a_running_cloud_and_removes_it() -> None:
    with described("grown", shipped("compact")) as made:
        made = with_pulumi(made)
        pulumi(made, f"stack init {made.stack}")
        pulumi(made, "config set overcommit true")
        pulumi(made, UP)
        nodes = made.containers()

        controller = yaml.safe_load(shipped("compact"))["config"]["halab:stack"]["roles"]["controller"]
        services = ", ".join([*controller["services"], "designate"])
        change(made, f"{{extensions: [{EXAMPLE}], roles: {{controller: {{services: [{services}]}}}}}}")
        pulumi(made, UP)
        assert made.containers() == nodes
        assert_is_verified(made)
        assert_a_new_record_resolves_from_an_instance(made)
        pulumi(made, "preview --expect-no-changes")

        services = ", ".join(controller["services"])
        change(made, f"{{extensions: null, roles: {{controller: {{services: [{services}]}}}}}}")
        pulumi(made, UP)
        assert made.ssh("controller-1", "systemctl list-units --all --no-legend 'designate*'") == ""
        assert made.json("status")["well"]
