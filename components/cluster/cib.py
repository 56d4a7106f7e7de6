"""A cluster's whole CIB configuration, rendered from the topology and from what the services say of themselves.

The names of properties and meta attributes are Pacemaker 3.0's (Pacemaker Explained; `pacemaker-schedulerd metadata`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from xml.etree import ElementTree as ET

from halab.components.cluster import fencing, survivors
from halab.components.model.topology import Cluster, Node, Topology, Vip
from halab.components.own.node.merge import texts
from halab.components.recipes.parts import Operation, Resource
from halab.components.variant import Service

#: Pacemaker 3.0's own.
SCHEMA = "pacemaker-4.0"
#: The pacemaker_remote resource agent's and the VIPs' time to answer on a loaded emulated guest.
_SLOW = 90
#: The interface in the cloud network (components/nodes/seed.py names it on every node).
_CLOUD_NIC = "eth0"
#: Seconds between the members' attempts to power on a fenced node (fenced.sh).
_POWER_ON_TURN = 5
#: The node attribute of a member that is shutting down (files/shutdown.sh). It goes when the member has left.
DRAINING = "halab-draining"
#: The alert agent that fences a remote node which stays silent.
UNANSWERED = "/usr/local/lib/halab/unanswered.sh"


def properties(topology: Topology, cluster: Cluster) -> dict[str, str]:
    """crm_config. One emulated CPU always has a load of five and more: the defaults would run one action at a time."""
    timers = topology.timing
    values = {
        "cluster-name": f"{topology.stack.cloud}-{cluster.name}",
        "stonith-enabled": "true",
        "stonith-timeout": f"{timers.stonith}s",
        "no-quorum-policy": "stop",
        "dc-deadtime": "2s",
        "cluster-recheck-interval": f"{timers.recheck}s",
        **({"transition-delay": f"{timers.transition_delay}ms"} if timers.transition_delay else {}),
        "start-failure-is-fatal": "false",
        "load-threshold": "2000%",
        "node-action-limit": "16",
        "batch-limit": "100",
    }
    given = {
        setting.option: texts(setting.value) for setting in topology.stack.settings if setting.service == "pacemaker"
    }
    return {name: value for name in {**values, **given} for value in given.get(name, [values.get(name, "")])}


def _set(parent: ET.Element, tag: str, id_: str, values: Mapping[str, str]) -> None:
    if values:
        group = ET.SubElement(parent, tag, id=id_)
        for name, value in values.items():
            ET.SubElement(group, "nvpair", id=f"{id_}-{name}", name=name, value=value)


def _operations(parent: ET.Element, id_: str, operations: Iterable[Operation]) -> None:
    group = ET.SubElement(parent, "operations")
    for op in operations:
        suffix = f"-{op.role.lower()}" if op.role else ""
        values = {
            "id": f"{id_}-{op.name}{suffix}",
            "name": op.name,
            "interval": f"{op.interval}s",
            "timeout": f"{op.timeout}s",
        }
        if op.role:
            values["role"] = op.role
        if op.on_fail:
            values["on-fail"] = op.on_fail
        ET.SubElement(group, "op", values)


def _primitive(
    parent: ET.Element,
    id_: str,
    agent: str,
    parameters: Mapping[str, str],
    operations: Iterable[Operation],
    meta: Mapping[str, str] | None = None,
) -> None:
    class_, _, rest = agent.partition(":")
    provider, _, type_ = rest.rpartition(":")
    values = {"id": id_, "class": class_, **({"provider": provider} if provider else {}), "type": type_}
    element = ET.SubElement(parent, "primitive", values)
    _set(element, "meta_attributes", f"{id_}-meta", meta or {})
    _set(element, "instance_attributes", f"{id_}-params", parameters)
    _operations(element, id_, operations)


def _fence_device(parent: ET.Element, topology: Topology, cluster: Cluster, device: fencing.Device) -> None:
    """`retrans`: tenths of a second until the agent repeats a lost request, or tries its busy port again."""
    prompt = {"pcmk_reboot_action": "off", "retrans": "2"} if topology.timing.prompt_fencing else {}
    parameters = {
        "key_file": fencing.key_file(device.host),
        "ipport": str(fencing.port(topology, device.host)),
        **fencing.timeouts(topology, cluster, device),
        "pcmk_host_map": ";".join(f"{node.name}:{node.domain}" for node in device.nodes),
        "pcmk_host_check": "static-list",
        "pcmk_action_limit": "-1",
        **prompt,
    }
    _primitive(parent, device.id, "stonith:fence_xvm", parameters, [Operation("monitor", 120, 60)])


def _bmc_device(parent: ET.Element, topology: Topology, device: fencing.Device) -> None:
    """It never powers the host on: one node's reboot would undo the fencing of the host's other nodes."""
    assert device.host is not None
    assert device.host.bmc is not None
    parameters = {
        "ip": device.host.bmc.address,
        "ipport": str(fencing.relay_port(topology, device.host)),
        "username": device.host.bmc.user,
        "lanplus": "1",
        "ipmitool_path": fencing.ipmitool(device.host),
        "pcmk_host_list": " ".join(node.name for node in device.nodes),
        "pcmk_host_check": "static-list",
        "pcmk_reboot_action": "off",
        "pcmk_on_action": "status",
    }
    operations = [Operation("start", timeout=_SLOW), Operation("monitor", 600, _SLOW)]
    _primitive(parent, device.id, "stonith:fence_ipmilan", parameters, operations)


def _remote(parent: ET.Element, topology: Topology, cluster: Cluster, node: Node) -> None:
    """By default a failed monitor fences the node, even if it failed while its member had no network and no quorum."""
    timing = topology.timing
    on_fail = "restart" if timing.remote_confirm else None
    monitor = Operation("monitor", timing.remote_monitor, timing.remote_timeout, on_fail=on_fail)
    operations = [Operation("start", timeout=120), Operation("stop", timeout=60), monitor]
    parameters = {"server": str(node.ip), "reconnect_interval": f"{timing.remote_reconnect}s"}
    # The survivors' route to a fenced node fails each start at once. Without a threshold Pacemaker would retry without
    # a pause; with it, each member tries once per `reconnect_interval`. A member that is alone needs a second try,
    # because a node whose connection may run nowhere is fenced.
    threshold = 1 if len(cluster.members) > 1 else 2
    meta = {"migration-threshold": str(threshold)} if timing.tells_survivors else {}
    _primitive(parent, node.name, "ocf:pacemaker:remote", parameters, operations, meta)


def _clone(parent: ET.Element, cluster: Cluster, resource: Resource) -> None:
    # Without clone-max an instance would wait for ever for each node that does not run the service.
    instances = sum(resource.service in node.services for node in cluster.members)
    clone = ET.SubElement(parent, "clone", id=resource.clone)
    _set(clone, "meta_attributes", f"{resource.clone}-meta", {"clone-max": str(instances), **resource.meta})
    _primitive(clone, resource.service, resource.agent, resource.parameters, resource.operations)


def _vip(parent: ET.Element, topology: Topology, vip: Vip) -> None:
    """With the network's prefix, a VIP is a secondary address. With /32 its holder's own clients would send from it,
    and after a move no reset could reach them."""
    monitor = Operation("monitor", topology.timing.vip_monitor, _SLOW)
    operations = [Operation("start", timeout=_SLOW), Operation("stop", timeout=_SLOW), monitor]
    parameters = {"ip": str(vip.ip), "cidr_netmask": str(topology.cloud.cidr.prefixlen), "nic": _CLOUD_NIC}
    _primitive(parent, vip.resource, "ocf:heartbeat:IPaddr2", parameters, operations)


def _members_only(parent: ET.Element, ids: Iterable[str]) -> None:
    """One constraint for all: a ban per resource and remote node would be hundreds in a cloud of many computes."""
    values = {"id": "members-only", "rsc-pattern": f"^({'|'.join(ids)})$", "resource-discovery": "never"}
    rule = ET.SubElement(
        ET.SubElement(parent, "rsc_location", values), "rule", {"id": "members-only-rule", "score": "-INFINITY"}
    )
    kind = {"id": "members-only-kind", "attribute": "#kind", "operation": "ne", "value": "cluster"}
    ET.SubElement(rule, "expression", kind)


def _clone_constraints(parent: ET.Element, cluster: Cluster, resources: list[Resource]) -> None:
    for resource in resources:
        for node in cluster.members:
            if resource.service not in node.services:
                values = {"rsc": resource.clone, "node": node.name, "score": "-INFINITY", "resource-discovery": "never"}
                ET.SubElement(parent, "rsc_location", {"id": f"{resource.clone}-not-{node.name}", **values})
        for first in resources:
            if first.service in resource.after:
                action = {"first-action": "promote"} if first.meta.get("promotable") == "true" else {}
                values = {"first": first.clone, **action, "then": resource.clone, "kind": resource.ordering}
                if action:
                    values["then-action"] = "start"
                ET.SubElement(parent, "rsc_order", {"id": f"{first.service}-then-{resource.service}", **values})
            if first.service in resource.together:
                values = {"rsc": resource.clone, "with-rsc": first.clone, "score": "INFINITY"}
                ET.SubElement(parent, "rsc_colocation", {"id": f"{resource.service}-with-{first.service}", **values})


def _vip_constraints(parent: ET.Element, cluster: Cluster, vips: list[Vip], haproxy: Resource | None) -> None:
    """A VIP goes with a running HAProxy; without an order, since HAProxy binds to addresses that are not there yet."""
    for vip in vips:
        if haproxy:
            values = {"rsc": vip.resource, "with-rsc": haproxy.clone, "score": "INFINITY"}
            ET.SubElement(parent, "rsc_colocation", {"id": f"{vip.resource}-with-haproxy", **values})
        for node in cluster.members:
            if node.name not in vip.nodes:
                values = {"rsc": vip.resource, "node": node.name, "score": "-INFINITY", "resource-discovery": "never"}
                ET.SubElement(parent, "rsc_location", {"id": f"{vip.resource}-not-{node.name}", **values})
        if vip.prefers in {node.name for node in cluster.members}:
            values = {"rsc": vip.resource, "node": str(vip.prefers), "score": "50"}
            ET.SubElement(parent, "rsc_location", {"id": f"{vip.resource}-prefers", **values})


def _not_on_draining(parent: ET.Element, vips: list[Vip]) -> None:
    """VIPs leave before a shutdown. Within it they would start elsewhere only after the node's other stops."""
    values = {"id": "vips-not-on-draining", "rsc-pattern": f"^({'|'.join(vip.resource for vip in vips)})$"}
    constraint = ET.SubElement(parent, "rsc_location", values)
    rule = ET.SubElement(constraint, "rule", {"id": "vips-not-on-draining-rule", "score": "-100000"})
    ET.SubElement(rule, "expression", {"id": "vips-not-on-draining-set", "attribute": DRAINING, "operation": "defined"})


def _fenced_alert(parent: ET.Element, topology: Topology, cluster: Cluster) -> None:
    alert = ET.SubElement(parent, "alert", id="fenced", path=survivors.ALERT)
    ET.SubElement(ET.SubElement(alert, "select"), "select_fencing")
    parameters, timeout = dict[str, str](), topology.timing.stonith
    if prompt := topology.timing.prompt_fencing:
        members = " ".join(node.name for node in cluster.members)
        parameters |= {"pause": str(prompt.pause), "members": members, "turn": str(_POWER_ON_TURN)}
        timeout += prompt.pause + _POWER_ON_TURN * len(cluster.members)
        if topology.running(Service.EVACUATOR):
            computes = (node.name for node in topology.running(Service.COMPUTE) if node in cluster.remotes)
            parameters |= {"evacuated": " ".join(computes), "evacuation": str(prompt.evacuation)}
            timeout += prompt.evacuation
    _set(alert, "meta_attributes", "fenced-meta", {"timeout": f"{timeout}s"})
    _set(alert, "instance_attributes", "fenced-params", parameters)


def _unanswered_alert(parent: ET.Element, topology: Topology, cluster: Cluster, seconds: int) -> None:
    """Its timeout outlasts a long loss of quorum, after which a node that has died meanwhile is still fenced soon."""
    alert = ET.SubElement(parent, "alert", id="unanswered", path=UNANSWERED)
    ET.SubElement(ET.SubElement(alert, "select"), "select_resources")
    alone = len(cluster.members) == 1
    parameters = {
        "remotes": " ".join(node.name for node in cluster.remotes),
        "witnesses": " ".join(node.name for node in topology.nodes if node.cluster is None and alone),
        "seconds": str(seconds),
    }
    _set(alert, "meta_attributes", "unanswered-meta", {"timeout": "600s"})
    _set(alert, "instance_attributes", "unanswered-params", parameters)


def _alerts(parent: ET.Element, topology: Topology, cluster: Cluster) -> None:
    _fenced_alert(parent, topology, cluster)
    if cluster.remotes and topology.timing.remote_confirm:
        _unanswered_alert(parent, topology, cluster, topology.timing.remote_confirm)


def _properties(parent: ET.Element, values: Mapping[str, str]) -> None:
    _set(ET.SubElement(parent, "crm_config"), "cluster_property_set", "cib-bootstrap-options", values)


def configuration(topology: Topology, cluster: Cluster, managed: Iterable[Resource]) -> ET.Element:
    """The `configuration` element; `managed`: the resources of every service that Pacemaker manages in the stack."""
    members = {node.name for node in cluster.members}
    resources = [r for r in managed if any(r.service in node.services for node in cluster.members)]
    vips = [vip for vip in topology.vips if set(vip.nodes) <= members]
    root = ET.Element("configuration")
    _properties(root, properties(topology, cluster))
    ET.SubElement(root, "nodes")
    section = ET.SubElement(root, "resources")
    for device in fencing.devices(topology, cluster):
        if device.level == 1:
            _fence_device(section, topology, cluster, device)
        else:
            _bmc_device(section, topology, device)
    for node in cluster.remotes:
        _remote(section, topology, cluster, node)
    for vip in vips:
        _vip(section, topology, vip)
    for resource in resources:
        _clone(section, cluster, resource)
    constraints = ET.SubElement(root, "constraints")
    if cluster.remotes and (vips or resources):
        _members_only(constraints, (*(vip.resource for vip in vips), *(resource.clone for resource in resources)))
    _clone_constraints(constraints, cluster, resources)
    _vip_constraints(constraints, cluster, vips, next((r for r in resources if r.service == Service.HAPROXY), None))
    if vips:
        _not_on_draining(constraints, vips)
    levels = ET.SubElement(root, "fencing-topology")
    for target, by_level in fencing.levels(topology, cluster).items():
        for level, ids in by_level.items():
            id_ = f"level-{target}" if level == 1 else f"bmc-level-{target}"
            ET.SubElement(levels, "fencing-level", id=id_, target=target, index=str(level), devices=",".join(ids))
    defaults = {"resource-stickiness": "100", "migration-threshold": "10", "failure-timeout": "120s"}
    _set(ET.SubElement(root, "rsc_defaults"), "meta_attributes", "rsc-defaults", defaults)
    _set(ET.SubElement(root, "op_defaults"), "meta_attributes", "op-defaults", {"timeout": "120s"})
    if topology.timing.tells_survivors:
        _alerts(ET.SubElement(root, "alerts"), topology, cluster)
    return root


def _document(configuration: ET.Element) -> str:
    root = ET.Element("cib", {"validate-with": SCHEMA, "admin_epoch": "0", "epoch": "1", "num_updates": "0"})
    root.append(configuration)
    ET.SubElement(root, "status")
    ET.indent(root)
    # A node would replace @{NAME} in a user's value by a secret.
    return ET.tostring(root, encoding="unicode").replace("@{", "&#64;{") + "\n"


def document(topology: Topology, cluster: Cluster, managed: Iterable[Resource]) -> str:
    """A CIB that crm_verify accepts: the configuration above with empty nodes and status."""
    return _document(configuration(topology, cluster, managed))


def initial(topology: Topology, cluster: Cluster) -> str:
    """What a member's Pacemaker starts with: the properties alone, so that they hold while the cluster forms.

    Its epoch is older than that of any cluster that has formed: a member that starts anew takes the cluster's. Fencing
    comes with the fence devices: without any, each run of the scheduler would be an error.
    """
    root = ET.Element("configuration")
    _properties(root, properties(topology, cluster) | {"stonith-enabled": "false"})
    for section in ("nodes", "resources", "constraints"):
        ET.SubElement(root, section)
    return _document(root)
