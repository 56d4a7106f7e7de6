"""Runs on the stock host: `python -m tests.stock.instance STACK` boots two servers, and prints what it saw as JSON."""

from __future__ import annotations

import json
import sys
from typing import Any

from halab import Cloud
from halab.host.waiting import wait_for
from halab.verify.checks.instances import instance
from halab.verify.command import context

#: Seconds. The host is emulated.
_PATIENCE = 1500


def observe(cloud: Cloud) -> dict[str, Any]:
    api = cloud.openstack()
    image, flavor = api.image.find_image("tiny"), api.compute.find_flavor("tiny")
    server = api.compute.create_server(name="fast", image_id=image.id, flavor_id=flavor.id, networks="none")
    api.compute.wait_for_server(server, interval=20, wait=_PATIENCE)

    def on_compute(command: str) -> str:
        return cloud.node("compute-1").run(command, timeout=_PATIENCE).stdout.strip()

    console = f"cat /var/lib/nova/instances/{server.id}/console.log"
    return {
        "booted": wait_for(lambda: "is up after" in on_compute(console), _PATIENCE, 10),
        "accelerator": on_compute(f"virsh qemu-monitor-command --hmp {server.id} info kvm"),
        "devices": {node.name: node.run("ls /dev", timeout=_PATIENCE).stdout.split() for node in cloud.nodes},
        "checks": [
            [finding.check, finding.ok, finding.evidence]
            for finding in cloud.connection.wait(instance(context(cloud.connection, slow=True)))
        ],
    }


if __name__ == "__main__":
    with Cloud.attach(sys.argv[1]) as attached:
        print(json.dumps(observe(attached)))
