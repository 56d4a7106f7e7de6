"""A cloud as Pulumi resources: fabric, machines, fence daemon and steps, with its outputs."""

from __future__ import annotations

import asyncio
import json
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pulumi
from pulumi_command import Provider, local

from halab.components.bootstrap import Bootstrap
from halab.components.cluster import fencing
from halab.components.documents import clients, hosts
from halab.components.machine import Fabric, Machine
from halab.components.model import naming
from halab.components.model.images import Image, Tree
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.nodes.seed import seed
from halab.components.recipes.steps import StepGraph
from halab.components.runtime import invocation, plugins
from halab.components.services import egress
from halab.components.turns import Turns, in_turns, own_steps
from halab.components.variant import CONFIG_KEY, Fencing


@dataclass(frozen=True, slots=True)
class Stored:
    """The cloud's `description`, and the `file` below halab's `state` folder in which `halab down` expects it."""

    state: Path
    file: Path
    description: object


class Lab(pulumi.ComponentResource):
    """The resources of one cloud, on a host that is prepared for it. Programs use `halab.pulumi.Cloud`."""

    name: str
    """The cloud's name on this host, for `halab status --stack NAME` and `halab.Cloud.attach(NAME)`."""
    auth_url: pulumi.Output[str]
    """Keystone's address. Like every output, it resolves when the cloud works."""
    password: pulumi.Output[str]
    """The password of the user `admin` in the project `admin`; a secret."""
    ca_pem: pulumi.Output[str]
    """The certificate of the authority that signed the APIs' certificates."""
    ca_file: pulumi.Output[str]
    """The path of that certificate on this host."""
    clouds_yaml: pulumi.Output[str]
    """The text of a clouds.yaml for admin; a secret."""
    openrc: pulumi.Output[str]
    """The same as a shell script; a secret."""
    endpoints: pulumi.Output[dict[str, str]]
    """Each service's URL."""
    nodes: pulumi.Output[dict[str, str]]
    """Each node's address."""
    vips: pulumi.Output[dict[str, str]]
    """Each VIP's address."""
    outputs: dict[str, Any]
    """The stack outputs of halab's own program. They do not wait for the cloud."""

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
        *,
        resource_name: str = "",
        stored: Stored | None = None,
        turns: Turns | None = None,
    ) -> None:
        """`ca` is the path of the CA certificate. The order of the positional arguments is fixed by old `__main__.py`
        files.
        """
        self.name = topology.stack.name
        super().__init__(naming.CLOUD_TYPE, resource_name or self.name, opts=opts)
        self._topology = topology
        self._secrets = secrets
        self._uri = uri
        self._prefix = invocation.prefix(self.name)
        child = pulumi.ResourceOptions(parent=self)
        self._commands = self._command_provider()
        before_fabric: list[pulumi.Resource] = [self._commands]
        if self._prefix and stored:
            before_fabric.append(self._cleanup(stored))
        fabrics = {
            host: Fabric(
                topology, images, host.uri if host else uri, before_fabric, child, cloud_id=secrets.cloud_id, host=host
            )
            for host in topology.stack.hosts or (None,)
        }
        self.fabric = next(iter(fabrics.values()))
        has_layers = domain_type != "lxc" and not topology.stack.hosts and not self._prefix
        layers = [self._snapshot_layers()] if has_layers else []
        turns = turns or Turns()
        plan = in_turns(plan, turns.nodes)
        waiting = {
            node: pulumi.ResourceOptions(parent=self, depends_on=[self._turn(plan, turns, node)])
            for node in turns.nodes[1:]
        }
        self.machines = {
            node.name: Machine(
                fabrics[topology.host_of(node.name)],
                node,
                seed(topology, node, secrets),
                domain_type,
                waiting.get(node.name, child),
                below_disk=layers,
            )
            for node in topology.nodes
        }
        # What the first turn's steps wait for cannot wait for a later turn.
        self._first_domains = [machine.domain for name, machine in self.machines.items() if name not in waiting]
        before_steps = []
        if topology.stack.hosts:
            before_steps.append(self._tunnels({host.name: fabric for host, fabric in fabrics.items() if host}))
        elif topology.stack.cluster.fencing is Fencing.XVM and topology.clusters:
            before_steps.append(self._fence_daemon())
        if topology.stack.networks.egress:
            before_steps.append(self._egress_router())
        if topology.stack.networks.host_link and plugins.is_embedded(uri, self.name):
            before_steps.append(self._host_link())
        with_provider = pulumi.ResourceOptions(parent=self, providers=[self._commands])
        self.bootstrap = Bootstrap(plan, topology, secrets, self.machines, before_steps, with_provider)
        #: Resolves when the host has done its part after the last step. `Cloud` replaces it.
        self._finished: pulumi.Output[None] = pulumi.Output.from_input(None)
        self._ready = self._readiness(plan)
        self._set_outputs(endpoints, ca)
        self.register_outputs(self.outputs)

    def command(self, script: pulumi.Input[str]) -> pulumi.Output[str]:
        """A command line for `local.Command` that runs a shell script on the cloud's network, logged in as admin."""
        start = f"{invocation.halab()} env --stack {self.name} -- sh -c"
        return pulumi.Output.all(script, self._ready).apply(lambda both: f"{start} {shlex.quote(both[0])}")

    def _turn(self, plan: StepGraph, turns: Turns, node: str) -> pulumi.Output[pulumi.Resource]:
        """A dependency that resolves when it is this node's turn. Pulumi replaces whatever it is told of at once.

        It is the pool, on which the node depends anyway, so that the state records no order among the nodes.
        """
        previous = turns.nodes[turns.nodes.index(node) - 1]

        async def wait() -> pulumi.Resource:
            commands = (self.bootstrap.commands[step.name] for step in own_steps(plan, previous))
            if not await pulumi.Output.all(*(command.id for command in commands)).is_known():
                raise pulumi.RunError(f"{node} is not rebuilt, because {previous} is not back")
            await asyncio.to_thread(turns.prepare, node)
            return self.fabric.pool

        return pulumi.Output.from_input(wait())

    def _set_outputs(self, endpoints: Mapping[str, str], ca: str) -> None:
        topology = self._topology
        password = self._secrets.value("KEYSTONE_ADMIN")
        documents = clients.documents(topology, ca, password)
        self.outputs = {
            "vips": {vip.name: str(vip.ip) for vip in topology.vips},
            "nodes": {node.name: str(node.ip) for node in topology.nodes},
            "endpoints": dict(endpoints),
            "ssh": f"./halab ssh --stack {self.name} NODE",
            "ca_certificate": ca,
            "admin_password": pulumi.Output.secret(password),
            **{name: pulumi.Output.secret(text) for name, text in documents.items()},
        }
        self.auth_url = self._when_ready(clients.auth_url(topology))
        self.password = pulumi.Output.secret(self._when_ready(password))
        self.ca_pem = self._when_ready(self._secrets.ca_pem)
        self.ca_file = self._when_ready(ca)
        self.clouds_yaml = pulumi.Output.secret(self._when_ready(documents[clients.CLOUDS]))
        self.openrc = pulumi.Output.secret(self._when_ready(documents[clients.OPENRC]))
        self.endpoints = self._when_ready(self.outputs["endpoints"])
        self.nodes = self._when_ready(self.outputs["nodes"])
        self.vips = self._when_ready(self.outputs["vips"])

    def _when_ready[T](self, value: T) -> pulumi.Output[T]:
        return self._ready.apply(lambda _: value)

    def _readiness(self, plan: StepGraph) -> pulumi.Output[Any]:
        """An output that resolves after the last step. It uses `stdout`, because a preview may already know a command's
        id.

        A cloud in a user's own program also gets a command that verifies it once. The output then depends on that
        command alone, so it stays known in later previews, whichever steps change.
        """
        awaited = {name for step in plan.steps for name in step.after}
        last = [command for name, command in self.bootstrap.commands.items() if name not in awaited]
        if not self._prefix:
            return pulumi.Output.unsecret(pulumi.Output.all(*(command.stdout for command in last)))
        verify = f"{invocation.halab()} verify --stack {self.name}"

        async def after_finish() -> pulumi.Resource:
            """A new cloud's baseline must not have what the verification or the user's program creates."""
            await self._finished.is_known()
            return last[0]

        finish: pulumi.Output[pulumi.Resource] = pulumi.Output.from_input(after_finish())
        return local.Command(
            f"{self._prefix}verify",
            # Workers start after their APIs, and a busy host may need longer for them than one run waits.
            create=f"{verify} >/dev/null || {verify}",
            triggers=[self._secrets.cloud_id],
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(parent=self, provider=self._commands, depends_on=[*last, finish]),
        ).stdout

    def _cleanup(self, stored: Stored) -> local.Command:
        """A command whose deletion runs `halab down`, to remove the keys and the hypervisor's files. It is deleted
        last.

        It first writes the cloud's description, so that it also succeeds if the user has already run `halab down`.
        """
        document = json.dumps({"config": {CONFIG_KEY: stored.description}})
        state, folder, file = (shlex.quote(str(path)) for path in (stored.state, stored.file.parent, stored.file))
        return local.Command(
            f"{self._prefix}cleanup",
            delete=f"mkdir -p {folder} && cat >{file} && HALAB_STATE={state} {invocation.halab()} down -s {self.name}",
            stdin=document,
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(parent=self, provider=self._commands),
        )

    def _fence_daemon(self) -> local.Command:
        """fence_virtd on the cloud's bridge. It is deleted before the nodes, so that a destroy fences none of them."""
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
        halab = invocation.project_halab()
        return local.Command(
            f"{self._prefix}fencing",
            create=f"{halab} fence-daemon start --stack {self.name}",
            delete=f"{halab} fence-daemon stop --stack {self.name}",
            stdin=pulumi.Output.secret(json.dumps(config)),
            add_previous_output_in_env=False,
            # `stop` reminds of the keys that a destroy leaves, but a nested cloud leaves none.
            logging=local.Logging.NONE if self._prefix else local.Logging.STDERR,
            opts=self._tied_to([network], after=self._first_domains),
        )

    def _tunnels(self, fabrics: Mapping[str, Fabric]) -> local.Command:
        """Set up the tunnels on each lab host, and return the command that tests them. They are deleted before the
        nodes.
        """
        topology = self._topology
        halab = invocation.project_halab()
        attached = []
        for attachment in hosts.attachments(topology, self._secrets):
            networks = list(fabrics[attachment.host].networks.values()) if attachment.uri else []
            attached.append(
                local.Command(
                    f"{self._prefix}host.attach@{attachment.host}",
                    create=f"{halab} host attach --stack {self.name}",
                    delete=f"{halab} host detach --stack {self.name}",
                    stdin=pulumi.Output.secret(attachment.json()),
                    add_previous_output_in_env=False,
                    logging=local.Logging.STDERR,
                    opts=self._tied_to(networks, after=self._first_domains),
                )
            )
        return local.Command(
            f"{self._prefix}host.tunnels",
            create=f"{halab} host test --stack {self.name}",
            triggers=[topology.mtu, *(host.address for host in topology.stack.hosts)],
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(parent=self, provider=self._commands, depends_on=attached),
        )

    def _egress_router(self) -> local.Command:
        network = self.fabric.networks[self._topology.outer.key]
        halab = invocation.project_halab()
        return local.Command(
            f"{self._prefix}egress-router",
            create=f"{halab} egress start --stack {self.name}",
            delete=f"{halab} egress stop --stack {self.name}",
            stdin=json.dumps({"uri": self._uri, "router": egress.router(self._topology)}),
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=self._tied_to([network], replace_on_changes=["stdin"]),
        )

    def _host_link(self) -> local.Command:
        network = self.fabric.networks[self._topology.cloud.key]
        halab = invocation.project_halab()
        return local.Command(
            f"{self._prefix}{naming.HOST_LINK}",
            create=f"{halab} host-link start --stack {self.name}",
            delete=f"{halab} host-link stop --stack {self.name}",
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=self._tied_to([network]),
        )

    def _tied_to(
        self,
        networks: Sequence[pulumi.Resource],
        *,
        after: Sequence[pulumi.Resource] = (),
        replace_on_changes: list[str] | None = None,
    ) -> pulumi.ResourceOptions:
        """The options of a command whose effect is lost with the bridge of one of these networks."""
        return pulumi.ResourceOptions(
            parent=self,
            provider=self._commands,
            depends_on=[*networks, *after],
            delete_before_replace=True,
            replace_on_changes=replace_on_changes,
            replace_with=[*networks],
        )

    def _snapshot_layers(self) -> local.Command:
        """A command whose deletion removes the layers that snapshots have left in the pool.

        It is deleted after the nodes' disks, and before the pool.
        """
        return local.Command(
            naming.LAYERS,
            delete=f"{invocation.project_halab()} sweep-layers --stack {self.name}",
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(parent=self, provider=self._commands, depends_on=[self.fabric.pool]),
        )

    def _command_provider(self) -> Provider:
        """An explicit provider for all steps, registered before any node.

        Pulumi may undo steps before it has loaded a default provider, and then fails with "unknown provider".
        halab 0.1.0 used the default provider, so its stacks need the alias.
        """
        default = f"urn:pulumi:{pulumi.get_stack()}::{pulumi.get_project()}::pulumi:providers:command::default_1_2_1"
        options = pulumi.ResourceOptions(
            parent=self,
            aliases=[] if self._prefix else [default],
            version=plugins.version("command", self._uri, self.name),
        )
        return Provider(f"{self._prefix}command", opts=options)
