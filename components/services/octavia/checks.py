"""Puts a load balancer in front of the test instance."""

from __future__ import annotations

from halab.components.services import cloud
from halab.components.services.octavia import OCTAVIA
from halab.components.services.openstack import NEUTRON
from halab.verify.checks.instances import says
from halab.verify.client import Refused, User, until
from halab.verify.report import Finding

#: Seconds for the load balancer to become active, and to answer.
_TASK = 600.0


async def balanced(user: User, server: str, boot_id: str) -> list[Finding]:
    """Check that the server answers through the floating IP of a load balancer."""
    if not user.context.topology.running(OCTAVIA.service):
        return []
    (port,) = await user.list_all(NEUTRON, f"/ports?device_id={server}")
    (fixed_ip,) = port["fixed_ips"]
    member = {"address": fixed_ip["ip_address"], "protocol_port": 80}
    # A pool that is created together with its load balancer needs a name.
    pool = {"name": "verify", "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "members": [member]}
    listener = {"protocol": "TCP", "protocol_port": 80, "default_pool": pool}
    wanted = {"vip_subnet_id": fixed_ip["subnet_id"], "listeners": [listener]}
    made = (await user.request_json(OCTAVIA, "POST", "/loadbalancers", {"loadbalancer": wanted}))["loadbalancer"]
    path = f"/loadbalancers/{made['id']}"
    user.undo.append((OCTAVIA, "DELETE", f"{path}?cascade=true", None))

    async def active() -> bool:
        status = (await user.request_json(OCTAVIA, "GET", path))["loadbalancer"]["provisioning_status"]
        if status == "ERROR":
            raise Refused(f"the load balancer failed: {path}")
        return bool(status == "ACTIVE")

    await until(active, "the load balancer to be ACTIVE", _TASK)
    outer = await user.id_of(NEUTRON, "network", cloud.OUTER)
    floating = await user.create(NEUTRON, "floatingip", floating_network_id=outer, port_id=made["vip_port_id"])
    address = floating["floating_ip_address"]
    answer = await until(lambda: says(user.context, address, "/boot-id"), f"an HTTP answer from {address}", _TASK)
    evidence = f"{address} → {made['vip_address']} → {fixed_ip['ip_address']}: boot id {answer}"
    return [Finding("octavia: an instance answers through a load balancer", answer == boot_id, evidence)]


INSTANCE_CHECKS = (balanced,)
