"""Neutron's metadata agent without its three helpers, each as large as itself, that do for it what only root may.

It is root here, so it does that on its own; and it tells systemd when it is up, for others start after it.
Its arguments are neutron-ovn-metadata-agent's.
"""

# Neutron is on the guests only.
# mypy: disable-error-code="import-not-found"

import sys

from neutron import privileged
from neutron.agent.ovn.metadata import agent
from neutron.cmd.agents.ovn_metadata import main
from oslo_privsep.priv_context import PrivContext
from oslo_service import systemd


class Proxy(agent.metadata_server.UnixDomainMetadataProxy):  # type: ignore[misc]
    """What the agent waits for once it has done all that a start can fail with."""

    def wait(self) -> None:
        systemd.notify_once()
        super().wait()


agent.metadata_server.UnixDomainMetadataProxy = Proxy
for context in vars(privileged).values():
    if isinstance(context, PrivContext):
        context.set_client_mode(False)
sys.exit(main())
