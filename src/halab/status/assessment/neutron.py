"""Whether neutron has what a new network or router needs, and whether OVN has what neutron has built."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from halab.components.model.topology import Topology
from halab.components.services import ovn
from halab.components.services.neutron import CONFIG, PLUGIN
from halab.components.variant import Service
from halab.screen.text import counted
from halab.status.answers import NodeAnswer
from halab.status.model import Advice, Reason, Trouble

#: OVN gets a resource a moment after neutron's database does.
_SETTLED = (
    "JOIN standardattributes AS a ON a.id = standard_attr_id WHERE created_at < UTC_TIMESTAMP() - INTERVAL 1 MINUTE"
)
_QUERY = f"""USE neutron;
SELECT 'network', CONCAT('neutron-', networks.id) FROM networks {_SETTLED};
SELECT 'router', CONCAT('neutron-', routers.id) FROM routers {_SETTLED} AND flavor_id IS NULL;
SELECT 'port', ports.id FROM ports {_SETTLED} AND device_owner NOT LIKE 'network:floatingip%';
SELECT 'port to a physical network', CONCAT('provnet-', networksegments.id) FROM networksegments {_SETTLED}
    AND physical_network IS NOT NULL;
SELECT 'free tunnels', COUNT(*) FROM ml2_geneve_allocations WHERE NOT allocated;
SELECT 'leaked tunnels', COUNT(*) FROM ml2_geneve_allocations WHERE allocated
    AND geneve_vni NOT IN (SELECT segmentation_id FROM networksegments WHERE network_type = 'geneve');
SELECT 'free addresses', COALESCE(SUM(GREATEST(0, INET_ATON(last_ip) - INET_ATON(first_ip) + 1 - (
        SELECT COUNT(*) FROM ipallocations AS taken WHERE taken.subnet_id = pools.subnet_id
        AND INET_ATON(ip_address) BETWEEN INET_ATON(first_ip) AND INET_ATON(last_ip)))), 0)
    FROM ipallocationpools AS pools JOIN subnets ON subnets.id = subnet_id JOIN externalnetworks USING (network_id);
SELECT 'end', 0;"""
_IN_OVN = ("network", "router", "port to a physical network", "port")


@dataclass(frozen=True, slots=True)
class Records:
    """The rows of the query: by kind, a count or the names that OVN must have."""

    rows: Mapping[str, list[str]]

    def count(self, kind: str) -> int:
        return int(self.rows[kind][0])


def query(topology: Topology) -> str:
    """The SQL that a database member runs; "" for a cloud without neutron."""
    return _QUERY if topology.running(Service.NEUTRON) else ""


def records(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Records | None:
    """From the first database member that has answered in full."""
    for node in topology.running(Service.GALERA):
        rows: dict[str, list[str]] = {}
        for line in answers[node.name].said.get("neutron", "").splitlines():
            kind, _, value = line.partition("\t")
            rows.setdefault(kind, []).append(value)
        if "end" in rows:
            return Records(rows)
    return None


def full(known: Records | None) -> Iterator[str]:
    if known is None:
        return
    if not known.count("free addresses"):
        yield "no external network has an address for another router or floating IP"
    if not known.count("free tunnels") and not known.count("leaked tunnels"):
        yield "no tunnel id is left for another network"


def troubles(topology: Topology, answers: Mapping[str, NodeAnswer], known: Records | None) -> Iterator[Trouble]:
    if known is None:
        return
    node = topology.running(Service.NEUTRON)[0].name
    if not known.count("free tunnels") and (leaked := known.count("leaked tunnels")):
        database = topology.running(Service.GALERA)[0].name
        command = f"ssh {database} -- 'mysql neutron -e \"SELECT * FROM ml2_geneve_allocations\"'"
        text = f"neutron can create no network: {counted(leaked, 'tunnel id')} taken by none, and no free one"
        yield Trouble(text, Reason.NOT_BUILDING, node, Service.NEUTRON, Advice(command, "shows the table of these ids"))
    listings = [answers[member.name].said.get("northbound", "").split() for member in topology.running(Service.OVN)]
    # The last word of a complete listing is the value of nb_cfg.
    complete = [listing for listing in listings if listing and listing[-1].isdigit()]
    if complete:
        yield from _twins(topology, known, Counter(complete[0]))
    if built := {name for listing in complete for name in listing}:
        for kind in _IN_OVN:
            if missing := [name for name in known.rows.get(kind, ()) if name not in built]:
                more = f", and {len(missing) - 1} more" if len(missing) > 1 else ""
                sync = f"neutron-ovn-db-sync-util --config-file {CONFIG} --config-file {PLUGIN}"
                advice = Advice(f"ssh {node} -- {sync} --ovn-neutron_sync_mode repair", "makes OVN agree with neutron")
                text = f"OVN lacks neutron's {kind} {missing[0].removeprefix('neutron-')}{more}"
                yield Trouble(text, Reason.OUT_OF_STEP, node, Service.NEUTRON, advice)


def _twins(topology: Topology, known: Records, listed: Mapping[str, int]) -> Iterator[Trouble]:
    if twins := [name for name in known.rows.get("network", ()) if listed.get(name, 0) > 1]:
        node = topology.running(Service.OVN)[0].name
        network = twins[0].removeprefix("neutron-")
        text = f"OVN has two switches for neutron's network {network}, so its new ports do not reach the old ones"
        advice = Advice(f"ssh {node} -- {ovn.SWITCH_IDS}", "joins the switches of each network")
        yield Trouble(text, Reason.OUT_OF_STEP, node, Service.NEUTRON, advice)
