"""The health of the VIPs, and what the HAProxy behind each says of its backends."""

from __future__ import annotations

import csv
from collections.abc import Mapping
from dataclasses import dataclass

from halab.components.model.topology import Topology, Vip
from halab.components.variant import Service
from halab.status.answers import CloudAnswer, NodeAnswer
from halab.status.model import Health, Reason, VipLine


@dataclass(frozen=True, slots=True)
class Proxy:
    """`excluded`: HAProxy's status of each backend that gets no requests, by node; `queued`: requests that wait."""

    excluded: Mapping[str, str]
    queued: int


def holders(vip: Vip, answers: Mapping[str, NodeAnswer]) -> tuple[str, ...]:
    """The nodes that really have the address, whoever manages it."""
    return tuple(name for name, answer in answers.items() if str(vip.ip) in answer.said.get("addresses", "").split())


def statistics(answer: NodeAnswer) -> list[dict[str, str]]:
    """The rows of `show stat` (HAProxy's management guide, 9.1); none if it did not answer."""
    return list(csv.DictReader(answer.said.get("haproxy", "").lstrip("# ").splitlines(), restval=""))


def proxy(topology: Topology, service: Service, answers: Mapping[str, NodeAnswer]) -> Proxy:
    """From the node that holds the service's VIP."""
    nodes = [node for vip in topology.vips if service in vip.services for node in holders(vip, answers)]
    rows = [row for node in nodes for row in statistics(answers[node])]
    own = [row for row in rows if row["pxname"] == service]
    return Proxy(
        {row["svname"]: row["status"] for row in own if row["status"].startswith(("DOWN", "MAINT", "DRAIN"))},
        sum(int(row["qcur"] or 0) for row in rows if row["pxname"].removesuffix("-transfers") == service),
    )


def vip_line(vip: Vip, answers: Mapping[str, NodeAnswer], cloud: CloudAnswer) -> VipLine:
    held = holders(vip, answers)
    replies = {service: cloud.vips[service] for service in vip.services if service in cloud.vips}
    failing = [(service, reply) for service, reply in replies.items() if reply.reason]

    def line(health: Health, reason: Reason, state: str) -> VipLine:
        return VipLine(vip.name, str(vip.ip), held, health, reason, state)

    if len(held) > 1:
        return line(Health.FAILED, Reason.VIP_DUPLICATED, f"held by {' and '.join(held)} at once")
    if not held and any(answers[node].silence not in (None, Reason.NODE_OFF) for node in vip.nodes):
        if replies and not failing:
            return line(Health.DEGRADED, Reason.NOT_CHECKED, "answers, but its holder is unknown")
        return line(Health.UNKNOWN, Reason.TIMEOUT, "its holder is unknown")
    if not held:
        return line(Health.FAILED, Reason.VIP_UNHELD, "held by nobody")
    for service, reply in failing:
        assert reply.reason is not None
        return line(reply.health, reply.reason, f"{service} through HAProxy on {held[0]}: {reply.text}")
    return VipLine(vip.name, str(vip.ip), held)
