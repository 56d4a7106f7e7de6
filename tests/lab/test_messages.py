"""RabbitMQ's members restart, are added and are rebuilt: every message that is sent once is done once."""

from __future__ import annotations

import re
import shlex
from pathlib import Path
from typing import Any

import pytest

from halab import Cloud
from halab.components.services import messaging, openstack, rabbitmq
from halab.fault.standard import MESSAGES
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh

STACK = """
config:
  halab:stack:
    variant: keepalived
    roles:
      controller: {count: 3, services: [galera, rabbitmq, memcached, haproxy, keepalived, keystone]}
    vips: {manager: keepalived, layout: shared}
"""
pytestmark = [pytest.mark.long("faults"), pytest.mark.timeout(LIMIT), own_cloud("queues", STACK, golden=False)]
UP = ("up", "--no-golden", "--overcommit")


def assert_counted(result: dict[str, Any]) -> None:
    (count,) = (check["evidence"] for check in result["checks"] if check["check"] == MESSAGES)
    assert re.fullmatch(r"[1-9]\d+ messages confirmed, 0 lost, 0 repeated", count)


def executions(cloud: Cloud, member: str) -> set[str]:
    """How often a service with halab's options executes each message that it reads through that member."""
    login = f"{rabbitmq.USER}:{cloud.connection.keys.secrets.value(rabbitmq.PASSWORD)}"
    sections = {
        "DEFAULT": {"transport_url": f"rabbit://{login}@{cloud.topology.node(member).ip}/"},
        "oslo_concurrency": {"lock_path": "/run"},
        "oslo_messaging_rabbit": messaging.options(cloud.topology),
    }
    program = (Path(__file__).parent / "inside/casts.py").read_text()
    for name, text in (("conf", openstack.ini(sections)), ("py", program)):
        cloud.node("controller-1").run(f"printf %s {shlex.quote(text)} >/run/casts.{name}")
    return set(sh(cloud, "controller-1", "timeout 120 python3 /run/casts.py; rm /run/casts.*").split())


def test_gray_faults_in_a_row_are_noticed_lose_nothing_and_are_one_document(cloud: Cloud) -> None:
    faults = ("queue-restart", "api-deaf", "network-lossy")
    restart, deaf, lossy = cli(cloud).json("fault", "run", *faults, "--no-restore", "--limit", "400")["results"]
    for result in (restart, deaf, lossy):
        assert_counted(result)
    assert restart["probes"]["message"]["failures"] > 0
    assert deaf["probes"]["api"]["failures"] + deaf["probes"]["token"]["failures"] > 0
    assert lossy["probes"]["ping"]["during"]["worst"] >= 0.1


def test_members_that_are_added_get_every_queue_and_repeat_no_message(cloud: Cloud) -> None:
    assert executions(cloud, "controller-2") == {"1"}
    file = cli(cloud).workspace.file
    file.write_text(file.read_text().replace("count: 3", "count: 5"))
    assert_counted(cli(cloud).watch(*UP))
    assert re.search(r"ok +rabbitmq: every queue has a replica on every member: [1-9]", cli(cloud).run("verify"))
    assert executions(cloud, "controller-5") == {"1"}


def test_a_member_that_is_rebuilt_repeats_no_message(cloud: Cloud) -> None:
    assert_counted(cli(cloud).watch("replace", "controller-2", "--yes"))
    assert executions(cloud, "controller-2") == {"1"}
