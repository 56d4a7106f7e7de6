"""A stack: fabric, machines, fencing daemon, steps; and what it tells the user."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

import pulumi
from pulumi_command import Provider, local

from halab.components import clients, plugins
from halab.components.bootstrap import Bootstrap
from halab.components.cluster import fencing
from halab.components.images import Image, Tree
from halab.components.machine import Fabric, Machine
from halab.components.secrets import Secrets
from halab.components.seed import seed
from halab.components.steps import StepGraph
from halab.components.topology import Topology
from halab.components.variant import Fencing


class Lab(pulumi.ComponentResource):
    """One cloud. `outputs` is what the stack exports."""

    def __init__(
        self,
        topology: Topology,
        plan: StepGraph,
        secrets: Secrets,
        images: Mapping[str, Image | Tree],
        uri: str,
        domain_type: str,
        endpoints: Mapping[str, str],
        ca: str,
        opts: pulumi.ResourceOptions | None = None,
    ) -> None:
        """`endpoints`: URL by service; `ca`: path of the CA certificate that the user's clients trust."""
        super().__init__("halab:lab:Lab", topology.stack.name, opts=opts)
        self._topology, self._secrets, self._uri = topology, secrets, uri
        mine = pulumi.ResourceOptions(parent=self)
        self._commands = _command_provider(self, uri)
        self.fabric = Fabric(topology, images, uri, [self._commands], mine, cloud_id=secrets.cloud_id)
        self.machines = {
            node.name: Machine(self.fabric, node, seed(topology, node, secrets), domain_type, mine)
            for node in topology.nodes
        }
        daemon = self._fence_daemon() if topology.stack.cluster.fencing is Fencing.XVM and topology.clusters else None
        after = [daemon] if daemon else []
        commanding = pulumi.ResourceOptions(parent=self, providers=[self._commands])
        self.bootstrap = Bootstrap(plan, topology, secrets, self.machines, after, commanding)
        password = secrets.value("KEYSTONE_ADMIN")
        documents = clients.documents(topology, ca, password)
        self.outputs: dict[str, Any] = {
            "vips": {vip.name: str(vip.ip) for vip in topology.vips},
            "nodes": {node.name: str(node.ip) for node in topology.nodes},
            "endpoints": dict(endpoints),
            "ssh": f"./halab ssh --stack {topology.stack.name} NODE",
            "ca_certificate": ca,
            "admin_password": pulumi.Output.secret(password),
            **{name: pulumi.Output.secret(text) for name, text in documents.items()},
        }
        self.register_outputs(self.outputs)

    def _fence_daemon(self) -> local.Command:
        """fence_virtd on the cloud's bridge. It goes before the domains do: on the way down nothing is to be fenced."""
        topology = self._topology
        network = self.fabric.networks[topology.cloud.key]
        config = {
            "uri": self._uri,
            "bridge": topology.cloud.bridge,
            "port": fencing.port(topology),
            "key": self._secrets.value(fencing.KEY),
            "groups": [
                {
                    "name": cluster.name,
                    "addresses": [str(node.ip) for node in cluster.members],
                    "domains": [node.domain for node in fencing.targets(topology, cluster)],
                }
                for cluster in topology.clusters
            ],
        }
        stack = topology.stack.name
        return local.Command(
            "fencing",
            create=f"./halab fence-daemon start --stack {stack}",
            delete=f"./halab fence-daemon stop --stack {stack}",
            stdin=pulumi.Output.secret(json.dumps(config)),
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(
                parent=self,
                provider=self._commands,
                depends_on=[network, *(machine.domain for machine in self.machines.values())],
                delete_before_replace=True,
                replace_with=[network],
            ),
        )


def _command_provider(lab: Lab, uri: str) -> Provider:
    """The provider of all steps, there before any VM is looked at.

    Pulumi undoes steps before it has loaded a provider of its own choice ("unknown provider"). That is what halab 0.1.0
    left the steps to, whose clouds know this one by that name.
    """
    former = f"urn:pulumi:{pulumi.get_stack()}::{pulumi.get_project()}::pulumi:providers:command::default_1_2_1"
    version = plugins.version("command", uri)
    return Provider("command", opts=pulumi.ResourceOptions(parent=lab, aliases=[former], version=version))
