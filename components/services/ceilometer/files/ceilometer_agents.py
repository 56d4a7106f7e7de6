"""Ceilometer's agents as threads of one process: its own commands take two processes for each of them.

In: argv[1] `central`, which asks the APIs, and passes on to gnocchi what is measured and told in the whole cloud, or
`compute`, which asks libvirt; then ceilometer's own options.
"""

# Ceilometer is on the guests only.
# mypy: disable-error-code="import-not-found,untyped-decorator"

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Mapping
from functools import partial
from typing import Any

import answering
import tenacity
from ceilometer import gnocchi_client, notification, service
from ceilometer.compute import discovery
from ceilometer.polling import manager
from cotyledon import ServiceManager
from oslo_log import log

LOG = log.getLogger("ceilometer.agents")
#: Polls that may take long or fail before that is a problem.
_MISSED = 3


class Agent(manager.AgentManager):  # type: ignore[misc]
    """Tooz takes who was silent, like a suspended VM, for gone, and never back by itself: then nobody polls."""

    polled = time.monotonic()

    def interval_task(self, task: manager.PollingTask) -> None:
        for group in self.hashrings or ():
            coordinator = self.partition_coordinator
            if coordinator._member_id not in coordinator.get_members(group).get():
                coordinator.join_group_create(group, {"weight": 1})
        super().interval_task(task)
        self.polled = time.monotonic()

    def problem(self) -> str:
        """Why it measures nothing, or "". Raises if Redis does not answer."""
        for group in self.hashrings or ():
            self.partition_coordinator.get_members(group).get()
        silence = time.monotonic() - self.polled
        interval = min(source.get_interval() for source in self.polling_manager.sources)
        return f"has ended no poll for {silence:.0f} s" if silence > _MISSED * interval else ""


def central_problem(gnocchi: Any, polling: Agent, listening: notification.NotificationService) -> str:
    """Why nothing reaches gnocchi through this process, or "". Raises if gnocchi does not answer."""
    if not all(listener.listener._listen_thread.is_alive() for listener in listening.listeners):
        return "no longer reads its queues"
    gnocchi.resource_type.get("generic")
    return polling.problem()


def complete(known: Mapping[str, Mapping[str, object]]) -> bool:
    """Whether gnocchi has all that ceilometer would see to, by the attributes of each kind of resource that it has."""
    wanted = {name: set(attributes) for name, attributes in gnocchi_client.resources_initial.items()}
    for change in gnocchi_client.resources_update_operations:
        attributes = wanted.setdefault(change["resource_type"], set())
        if change["type"] == "update_attribute_type":
            attributes |= {step["path"].rpartition("/")[2] for step in change["data"]}
    return all(name in known and attributes <= known[name].keys() for name, attributes in wanted.items())


@tenacity.retry(wait=tenacity.wait_fixed(5), after=tenacity.after_log(LOG, log.WARNING))
def await_gnocchi(conf: object) -> None:
    """Until it answers, and knows every kind of resource: without it the agent would drop what it is told.

    One question is enough where the image brought them all; ceilometer itself asks forty.
    """
    found = gnocchi_client.get_gnocchiclient(conf).resource_type.list()
    if not complete({kind["name"]: kind["attributes"] for kind in found}):
        gnocchi_client.upgrade_resource_types(conf)


def main() -> None:
    kind = sys.argv.pop(1)
    conf = service.prepare_service()
    if kind == "compute":
        # Only an admin may ask nova for others' instances; what libvirt knows of them is enough.
        discovery.InstanceDiscovery.get_server = lambda self, uuid: None
        agents = [Agent(0, conf, [kind])]
        problem = agents[0].problem
    else:
        await_gnocchi(conf)
        agents = [Agent(0, conf, [kind]), notification.NotificationService(0, conf)]
        problem = partial(central_problem, gnocchi_client.get_gnocchiclient(conf), *agents)
    for agent in agents:
        agent.run()
    answering.serve(problem)
    ServiceManager._systemd_notify_once()
    threading.Event().wait()


main()
