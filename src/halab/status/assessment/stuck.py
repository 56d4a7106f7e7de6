"""Servers and volumes whose work has outlasted the services' own timeouts."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.screen.text import duration
from halab.status.answers import NodeAnswer
from halab.status.model import Stuck

#: Seconds beyond the longest of those timeouts.
_MARGIN = 60
_LISTED = 8
_AGE = "TIMESTAMPDIFF(SECOND, COALESCE(updated_at, created_at), UTC_TIMESTAMP()) AS age"
_VOLUME_AT_WORK = (
    *("creating", "downloading", "uploading", "deleting", "extending", "retyping", "reverting"),
    *("attaching", "detaching", "backing-up", "restoring-backup"),
)
#: By service, selections of kind, id, state and age.
_AT_WORK = {
    Service.NOVA: (
        f"'server', instance_uuid, 'scheduling', {_AGE} FROM nova_api.build_requests",
        f"'server', uuid, COALESCE(task_state, vm_state), {_AGE} FROM nova.instances "
        "WHERE deleted = 0 AND (task_state IS NOT NULL OR vm_state = 'building')",
    ),
    Service.CINDER: (
        f"'volume', id, status, {_AGE} FROM cinder.volumes WHERE deleted = 0 AND status IN {_VOLUME_AT_WORK}",
    ),
}
_WAYS_OUT = {
    "server": "openstack server set --state error ID",
    "volume": "openstack volume set --state error ID",
}


def query(topology: Topology) -> str:
    """The SQL that a database member runs; "" for a cloud without servers and volumes."""
    seconds = topology.timing.work.unplaced + _MARGIN
    selections = (selection for service in _AT_WORK if topology.running(service) for selection in _AT_WORK[service])
    return "".join(f"SELECT {selection} HAVING age > {seconds};" for selection in selections)


def resources(answers: Iterable[NodeAnswer]) -> tuple[Stuck, ...]:
    """The oldest first. Every member gives the same rows."""
    rows = (line.split("\t") for answer in answers for line in answer.said.get("stuck", "").splitlines())
    by_id = {row[1]: Stuck(row[0], row[1], row[2], int(row[3])) for row in rows if len(row) == 4 and row[3].isdigit()}
    return tuple(sorted(by_id.values(), key=lambda resource: -resource.seconds))


def lines(stuck: Sequence[Stuck]) -> list[str]:
    listed = [
        f"stuck: {resource.kind} {resource.id} has been {resource.state} for {duration(resource.seconds)}"
        for resource in stuck[:_LISTED]
    ]
    if len(stuck) > _LISTED:
        listed.append(f"stuck: {len(stuck) - _LISTED} more, which --json lists")
    kinds = dict.fromkeys(resource.kind for resource in stuck)
    return [*listed, *(f"to give up on a {kind} and make it deletable: {_WAYS_OUT[kind]}" for kind in kinds)]
