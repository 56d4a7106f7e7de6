"""The command that helps a cloud that is not healthy."""

from __future__ import annotations

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.status.model import DIAGNOSED, Reason, Report, Trouble
from halab.status.polling.script import mounts, unit_of

_DEFAULT_STACK = "collapsed"
_NOT_RUNNING = (Reason.CLUSTER_STOPPED, Reason.RESOURCE_FAILED, Reason.RESOURCE_STOPPED, Reason.UNIT_STOPPED)


def next_command(topology: Topology, report: Report) -> str:
    """The command that addresses the report's first cause, with a short reason; "" for a healthy cloud."""
    if not report.causes:
        return ""
    cause = report.causes[0]
    command, why = _from_diagnosis(topology, report, cause) or _advice(topology, report, cause)
    if report.stack != _DEFAULT_STACK:
        head, dashes, tail = command.partition(" -- ")
        command = f"{head} --stack {report.stack}{dashes}{tail}"
    return f"./halab {command} ({why})"


def _from_diagnosis(topology: Topology, report: Report, cause: Trouble) -> tuple[str, str] | None:
    """Starting a unit again does not help while its files are wrong, or the cause of its error remains."""
    diagnosis = next((diagnosis for diagnosis in report.diagnoses if diagnosis.node == cause.node), None)
    if diagnosis is None or cause.reason not in DIAGNOSED:
        return None
    if diagnosis.repairable:
        return "up --repair", f"undoes the drift on {cause.node}"
    if cause.advice or cause.reason in (Reason.FORBIDDEN, Reason.KEYS_DIFFER):
        return None
    for error in diagnosis.errors:
        if not cause.subject or error.unit == unit_of(cause.subject, topology.stack.services):
            then = "; when they are fixed, up --repair starts it" if cause.reason in _NOT_RUNNING else ""
            return f"logs {cause.node} --unit {error.unit}", f"shows its errors{then}"
    return None


def _advice(topology: Topology, report: Report, cause: Trouble) -> tuple[str, str]:
    node, subject = cause.node or topology.nodes[0].name, cause.subject
    services = topology.stack.services
    if cause.advice:
        return cause.advice.command, cause.advice.why
    on_node = f"ssh {node} --"
    # The node itself may be unable to change its cluster's configuration.
    peers = {one.name for one in cluster.members} if (cluster := topology.cluster_of(topology.node(node))) else set()
    member = next((line.name for line in report.nodes if line.name in peers and not line.problem), node)
    in_cluster = f"ssh {member} --"
    match cause.reason:
        case Reason.HOST_UNREACHABLE:
            host = topology.host_of(node)
            if host and host in topology.stack.hosts[1:] and topology.clusters and not report.serves:
                return "doctor", f"says why the host is silent; only if it is off: recover --confirm-off {host.name}"
            return "doctor", "says why the host is silent"
        case Reason.NODE_OFF:
            return "up", "starts the nodes that are off"
        case Reason.NODE_PAUSED:
            return "up", "resumes the nodes that are paused"
        case Reason.NODE_UNREACHABLE:
            return f"console {node} --log", "shows the console of the node, which needs no network"
        case Reason.LINK_BAD:
            return f"logs {node} --unit halab-link-guard", "shows since when; it returns when its link is good"
        case Reason.PROCESS_FROZEN:
            return f"{on_node} systemctl kill --signal=CONT {subject}", "continues the stopped process"
        case Reason.MAINTENANCE:
            setting = "--name maintenance-mode" if subject else f"--node {node} --name maintenance"
            return f"{in_cluster} crm_attribute {setting} --delete", "ends the maintenance, when your work is done"
        case Reason.STANDBY:
            return f"{in_cluster} crm_attribute --node {node} --name standby --delete", "ends the standby"
        case Reason.BANNED:
            return f"{in_cluster} crm_resource --clear --resource {subject}-clone", "lifts the ban"
        case Reason.RESOURCE_FAILED:
            return f"{in_cluster} crm_resource --cleanup --resource {subject}", "makes Pacemaker start it again"
        case Reason.FENCING_OFF | Reason.UNMANAGED | Reason.DISABLED | Reason.RESOURCE_MISSING:
            return "up --repair", "restores the cluster's settings"
        case Reason.CLUSTER_STOPPED | Reason.UNIT_STOPPED | Reason.NOT_MOUNTED:
            return "up --repair", "starts the units that are stopped"
        case Reason.LOGIN_REFUSED | Reason.ROLE_MISSING:
            return "up --repair", "restores halab's account"
        case Reason.ENDPOINT_WRONG:
            return "up --repair", "restores the stack's endpoints in the catalog"
        case Reason.ENDPOINT_ADDED:
            return "env -- openstack endpoint list", "shows the id of the added endpoint, to correct or delete it"
        case Reason.KEYS_DIFFER:
            return "verify --only keys", "compares the fernet keys, and prints the command that copies them"
        case Reason.FORBIDDEN:
            folder = next((f"/etc/{one.api.user}" for one in services if one == subject and one.api), "/etc")
            why = "lists its policy files; if the roles lack reader, see openstack implied role list"
            return f"{on_node} find {folder} -type f -path '*policy*' -ls", why
        case Reason.STORE_READ_ONLY:
            folder = mounts(topology).get(topology.stack.service(subject), "/") if subject else "/"
            return f"{on_node} 'findmnt {folder}; ls -ld {folder}'", "shows the mount's options and the folder's owner"
        case Reason.SPLIT:
            return f"{on_node} systemctl restart rabbitmq-server", "it rejoins, and loses what only it has"
        case Reason.NO_PRIMARY:
            return "recover", "gives the database a primary component"
        case Reason.RESOURCE_STOPPED:
            return f"{in_cluster} crm_mon -1 --inactive --pending --failcounts", "shows what Pacemaker is doing"
        case Reason.READ_ONLY:
            return f"{on_node} 'mysql -e \"SET GLOBAL read_only = OFF\"'", "lets it take writes again"
        case Reason.FORMER_NODE:
            return "up --repair", "evacuates its servers, if it has any, and removes it from all lists"
        case Reason.NOT_WRITABLE:
            return f"{on_node} mysqladmin --no-defaults processlist", "shows the client that holds a lock"
        case Reason.ALARM:
            return f"{on_node} rabbitmq-diagnostics alarms", "names the alarm and its node"
        case Reason.CEPH_WARNING:
            return f"{on_node} ceph health detail", "names the daemons and placement groups"
        case Reason.QUEUES_STOPPED:
            return f"{on_node} systemctl restart rabbitmq-server", "starts the queues again, if the disk has room"
        case Reason.NOT_REPORTING:
            return f"{on_node} systemctl restart {subject}", "makes the worker connect and report again"
        case Reason.QUEUE:
            return "status", "the queue empties when the slow requests end"
        case Reason.INSTANCE_STRANDED:
            return f"env -- openstack server event list {subject}", "shows the step that failed; a hard reboot may help"
        case Reason.VIP_UNHELD | Reason.VIP_DUPLICATED:
            node = cause.node or topology.running(Service.HAPROXY)[0].name
    unit = unit_of(subject, services)
    if cause.reason in DIAGNOSED and any(unit in service.units for service in services):
        return f"logs {node} --unit {unit}", "shows the unit's log"
    return f"logs {node}", "shows the node's journal"
