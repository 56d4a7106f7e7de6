"""The catalog's faults on live clouds: which cloud has each, and what every run must show."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from halab import Cloud
from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault import store
from halab.fault.catalog import FAULTS, find
from halab.project import ROOT
from halab.stack.connection import undo
from tests.lab.cli import cli
from tests.lab.cloud import sh

_COLLAPSED = derive(load(ROOT, "collapsed"))
#: Each fault is in exactly one of these: test_faults.py, test_member_faults.py, test_ceph.py, test_lost_compute.py,
#: test_emulated.py, test_hosts_cloud.py, test_half_dead.py.
ON_HOSTS = ["host-off", "host-cut"]
WITH_REDIS = ["redis-hang", "redis-port-cut", "redis-slow"]
_ELSEWHERE = [entry for entry in FAULTS if entry.name not in ON_HOSTS + WITH_REDIS]
IN_CONTAINERS = [entry.name for entry in FAULTS if not entry.why_not(_COLLAPSED, NodeKind.CONTAINERS)]
WITH_CEPH = [entry.name for entry in _ELSEWHERE if entry.lacking(derive(load(ROOT, "instances")))]
WITH_INSTANCES = [entry.name for entry in _ELSEWHERE if entry.lacking(_COLLAPSED) and entry.name not in WITH_CEPH]
ON_VMS = [entry.name for entry in _ELSEWHERE if entry.name not in IN_CONTAINERS + WITH_CEPH + WITH_INSTANCES]
#: Those in containers that leave one member of a service half dead.
OF_MEMBERS = IN_CONTAINERS[IN_CONTAINERS.index("database-hang") :]
#: For each fault that clients must notice, a probe that does. Otherwise the fault may have done nothing.
NOTICED = {
    **dict.fromkeys(("vip-owner-off", "network-cut", "freeze", "all-off", "all-reset", "network-lossy"), "ping"),
    **dict.fromkeys(("member-off", "database-kill", "partition", "proxy-hang", "vip-owner-lost"), "database"),
    **dict.fromkeys(("queue-kill", "queue-restart"), "message"),
}
_LEFT_BEHIND = (
    "{ systemctl list-units --all; ls /run /var/lib; cibadmin --query --scope configuration; } 2>&1 |"
    " grep -E 'halab-fault|halab-rpc|stonith-action|value=.Stopped'; :"
)


def outages(result: Any) -> dict[str, float]:
    return {name: probe["outage"] for name, probe in result["probes"].items()}


def left_behind(cloud: Cloud) -> list[str]:
    """What faults have left on the nodes and in the CIB."""
    return [left for node in cloud.nodes if (left := sh(cloud, node.name, _LEFT_BEHIND))]


def survives(cloud: Cloud, name: str, timeout: int = 600) -> Any:
    """Run the fault, which must pass every check and leave nothing behind. Returns the result."""
    cloud.wait_healthy(timeout)
    result = cli(cloud).json("fault", "run", name, "--no-restore", "--limit", str(timeout))
    figures = ", ".join(f"{probe} {seconds:.1f}" for probe, seconds in outages(result).items())
    print(f"[lab] {name}: seconds out: {figures}; healthy after {result['well']} s; stuck: {result['stuck']}")
    assert (result["verdict"], result["lost"]) == ("pass", 0)
    assert all(probe["asked"] for probe in result["probes"].values())
    assert len(store.load(Path(result["history"]))["database"].ok) == result["acknowledged"] > 0
    if find(name).lasts is None and cloud.topology.clusters:
        assert set(result["victims"]) <= result["fenced"].keys()
    assert not undo.pending(cloud.workspace.paths)
    assert left_behind(cloud) == []
    return result


def survives_and_is_noticed(cloud: Cloud, name: str) -> Any:
    """For the default cloud. Returns the result."""
    result = survives(cloud, name)
    if name in NOTICED:
        assert result["probes"][NOTICED[name]]["failures"] > 0
    return result
