"""Turns each step of a plan into a command resource that runs on its node over SSH.

A step's script is the command's stdin, so a changed recipe runs again in place. When a node is rebuilt, its steps are
replaced with its domain. Steps on other nodes that list it in `members` are undone before that, and run again after it.
"""

from __future__ import annotations

import base64
import shlex
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache, partial
from typing import Protocol

import pulumi
from pulumi_command import local, remote

from halab import debug
from halab.components.cluster import fencing
from halab.components.model import bmc
from halab.components.model.secrets import ENDPOINT_PEM, KEYSTONE_HOSTS, LIBVIRT_PEM, Secrets
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File
from halab.components.recipes.steps import BOOT, Step, StepGraph
from halab.components.runtime import invocation
from halab.components.variant import Bmc, Service

SECRETS_FILE = "/etc/halab/secrets.env"
#: Seconds for a step's undo, which must not hang on a member that is dead.
_UNDO_TIMEOUT = 300
#: Emulated VMs boot a few at a time, and each takes minutes.
_BOOT_TIMEOUT = "40m"

Connect = Callable[[str, bool], remote.ConnectionArgs]


class HasDomain(Protocol):
    """A node's machine. Its domain is replaced whenever the node is rebuilt."""

    @property
    def domain(self) -> pulumi.CustomResource: ...


def connections(topology: Topology, secrets: Secrets) -> Connect:
    """Return a function that gives the SSH settings for a node. A booting node is dialled until the command times out.

    The settings must be the same in every run, because a change reruns all steps of the node.
    """
    private_key = secrets.ssh_private("client")
    host_keys = {node.name: secrets.ssh_public(node.name) for node in topology.nodes}

    def connect(node: str, booting: bool) -> remote.ConnectionArgs:
        return remote.ConnectionArgs(
            host=str(topology.node(node).ip),
            user="root",
            private_key=private_key,
            host_key=host_keys[node],
            dial_error_limit=-1 if booting else 20,
            # A booting node drops packets, and dialling again is faster than TCP's retransmission.
            per_dial_timeout=3,
        )

    return connect


def hands_over_secrets(step: Step) -> bool:
    """Whether this is its node's one step whose script holds secrets."""
    return step.name == f"machine.secrets@{step.node}"


def secret_values(topology: Topology, secrets: Secrets) -> Callable[[str], str]:
    """Return a function that gives a secret's value by its name. It caches them, since signing certificates is slow."""
    # A wildcard, so that a new VIP name changes nothing: MariaDB keeps the certificate that it started with.
    hosts = [f"*.{topology.domain}"]
    named: dict[str, Callable[[], str]] = {
        ENDPOINT_PEM: lambda: secrets.endpoint_pem(hosts, topology.certified),
        LIBVIRT_PEM: lambda: secrets.libvirt_pem(hosts),
        KEYSTONE_HOSTS: lambda: secrets.keystone_hosts(node.name for node in topology.running(Service.KEYSTONE)),
        **{fencing.password(host): partial(_bmc_password, host.bmc) for host in topology.stack.hosts if host.bmc},
    }
    return cache(lambda name: named[name]() if name in named else secrets.value(name))


def secrets_file(names: Iterable[str], value: Callable[[str], str]) -> File:
    """The file from which a node's recipes read their secrets. It has a line NAME=value for each of the `names`."""
    return File(SECRETS_FILE, "".join(f"{name}={value(name)}\n" for name in sorted(names)), mode=0o600)


def _bmc_password(given: Bmc) -> str:
    """The password in base64. If its file is unreadable it is "", which only a preview can meet: `up` has refused by
    now.
    """
    try:
        return base64.b64encode(bmc.password(given).encode()).decode()
    except ValueError:
        debug.handled()
        return ""


def _invocation(step: Step) -> str:
    """The command on the node that reads the step's script."""
    return f"timeout -k 10 {step.timeout} bash -s {step.action}"


class Stage(pulumi.ComponentResource):
    """Groups the steps whose names begin alike, such as `galera.configure@controller-1` and `galera.ready`."""

    def __init__(self, name: str, opts: pulumi.ResourceOptions | None = None) -> None:
        super().__init__("halab:command:Stage", name, opts=opts)


class Bootstrap(pulumi.ComponentResource):
    """Has a command for each step of the plan, with the same dependencies as in the plan."""

    def __init__(
        self,
        plan: StepGraph,
        topology: Topology,
        secrets: Secrets,
        machines: Mapping[str, HasDomain],
        after: Iterable[pulumi.Resource] = (),
        opts: pulumi.ResourceOptions | None = None,
    ) -> None:
        """`machines` maps the nodes' names to their machines.

        A step that depends on no other waits for its node's domain, and for the resources in `after`.
        """
        self._prefix = invocation.prefix(topology.stack.name)
        super().__init__("halab:command:Bootstrap", f"{self._prefix}bootstrap", opts=opts)
        self._topology = topology
        self._secret = secret_values(topology, secrets)
        self._machines = machines
        self._connect = connections(topology, secrets)
        secrets_by_node: dict[str, set[str]] = {}
        for step in plan.steps:
            secrets_by_node.setdefault(step.node, set()).update(step.secrets)
        stages: dict[str, Stage] = {}
        self.commands: dict[str, local.Command | remote.Command] = {}
        for step in plan.topological():
            if step.stage not in stages:
                stages[step.stage] = Stage(f"{self._prefix}{step.stage}", pulumi.ResourceOptions(parent=self))
            stage = stages[step.stage]
            before = [self.commands[name] for name in sorted(step.after)]
            if step.uploads:
                self.commands[step.name] = self._upload(step, stage, before)
                continue
            if step.patient:
                self.commands[step.name] = self._patient(step, stage, before)
                continue
            self.commands[step.name] = self._command(
                step,
                stage,
                before or [machines[step.node].domain, *after],
                self._stdin(step, secrets_by_node[step.node]),
            )
        for stage in stages.values():
            stage.register_outputs({})
        self.register_outputs({})

    def _stdin(self, step: Step, secret_names: Iterable[str]) -> pulumi.Input[str]:
        if not hands_over_secrets(step):
            return step.script()
        file = secrets_file(secret_names, self._secret)
        return pulumi.Output.secret(replace(step, files=(*step.files, file)).script())

    def _upload(self, step: Step, stage: Stage, after: Iterable[pulumi.Resource]) -> local.Command:
        return self._through_halab(step, stage, after, ("upload", self._topology.stack.name, step.node, *step.uploads))

    def _patient(self, step: Step, stage: Stage, after: Iterable[pulumi.Resource]) -> local.Command:
        words = ("step", "--stack", self._topology.stack.name, step.name)
        if step.build:
            return self._through_halab(step, stage, after, (*words, "--build", step.build))
        return self._through_halab(step, stage, after, (*words, _invocation(step)), step.script())

    def _through_halab(
        self, step: Step, stage: Stage, after: Iterable[pulumi.Resource], words: Iterable[str], stdin: str | None = None
    ) -> local.Command:
        """A step that a command of halab carries out."""
        return local.Command(
            f"{self._prefix}{step.name}",
            create=f"{invocation.project_halab()} {shlex.join(words)}",
            stdin=stdin,
            add_previous_output_in_env=False,
            logging=local.Logging.STDERR,
            opts=pulumi.ResourceOptions(
                parent=stage,
                depends_on=list(after),
                delete_before_replace=True,
                deleted_with=self._machines[step.node].domain,
            ),
        )

    def _command(
        self, step: Step, stage: Stage, after: Iterable[pulumi.Resource], stdin: pulumi.Input[str]
    ) -> remote.Command:
        booting = step.name == f"{BOOT}{step.node}"
        down = f"{step.action}_down"
        undone = (step.members or step.undone) and down in step.recipe.actions()
        # Before Pulumi replaces a domain, it undoes steps with a property dependency on it in reverse order, but steps
        # with `replace_with` in any order. So `logging`, which never changes, depends on the members' domains.
        members = [self._machines[name].domain.id for name in sorted(step.members)]
        logging = remote.Logging.STDERR
        return remote.Command(
            f"{self._prefix}{step.name}",
            connection=self._connect(step.node, booting),
            stdin=stdin,
            create=_invocation(step),
            delete=f"timeout -k 10 {_UNDO_TIMEOUT} bash -s {down}" if undone else None,
            add_previous_output_in_env=False,
            logging=pulumi.Output.all(*members).apply(lambda _: logging) if members else logging,
            opts=pulumi.ResourceOptions(
                parent=stage,
                depends_on=list(after),
                delete_before_replace=True,
                deleted_with=self._machines[step.node].domain,
                replace_on_changes=["logging"] if members else None,
                custom_timeouts=pulumi.CustomTimeouts(create=_BOOT_TIMEOUT, update=_BOOT_TIMEOUT) if booting else None,
            ),
        )
