"""The outermost component. It turns its arguments, or a stack's configuration, into a `Lab` on a prepared host.

This package does not touch the host. `halab.pulumi.Cloud` is the subclass that does.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import ClassVar, Protocol, Self

import pulumi

from halab.components.arguments import CloudArgs, describe, describes_cloud
from halab.components.lab import Lab, Stored
from halab.components.model import naming
from halab.components.model.images import Image, Tree
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.recipes.parts import endpoints
from halab.components.services import parts_of
from halab.components.turns import Turns
from halab.components.variant import parse

#: The exit code by which a program tells Pulumi that it has already logged its error.
REPORTED = 32


class Keys(Protocol):
    @property
    def secrets(self) -> Secrets: ...
    @property
    def ca(self) -> Path: ...


@dataclass(frozen=True, slots=True)
class Host:
    """What a cloud gets from its prepared host. `topology` is the cloud's, with the timers and vCPUs that suit the
    host.

    `built` is called after the last step, and may verify the cloud. `turns` has the computes to rebuild in turn.
    """

    uri: str
    domain_type: str
    images: Mapping[str, Image | Tree]
    keys: Keys
    stored: Stored
    topology: Topology
    built: Callable[[], None] = lambda: None
    turns: Turns | None = None


class CloudBase(Lab):
    """A cloud as a component resource. Its subclass supplies the class variables, which connect it to the host."""

    #: The folder whose stacks/ has the files of the variants.
    _project: ClassVar[Path]
    #: Prepares the host, given the topology, its description, and whether this is a preview.
    _prepare: ClassVar[staticmethod[[Topology, object, bool], Host]]
    #: Yields the description for a stack that has no configuration.
    _default_cloud: ClassVar[staticmethod[[str, object, str, bool], AbstractContextManager[object]]]
    #: The errors that are meant for the user, and need no traceback.
    _refusals: ClassVar[tuple[type[Exception], ...]]

    def __init__(self, name: str, args: CloudArgs, opts: pulumi.ResourceOptions | None = None) -> None:
        """Raises pulumi.RunError for bad arguments, and for a change that `halab up` would refuse."""
        source = f"Cloud({name!r})"
        try:
            description = describe(args, self._project, source)
            self._build(name, naming.cloud_name(name, args, pulumi.get_stack()), description, source, opts)
        except self._refusals as error:
            raise pulumi.RunError(str(error)) from None

    @classmethod
    def from_config(cls) -> Self:
        """The cloud that the stack's configuration `halab:stack` describes; by default `collapsed` on free addresses.

        If halab refuses that cloud, this logs the reason and ends the program.
        """
        cloud = cls.__new__(cls)
        name = pulumi.get_stack()
        refusals: tuple[type[Exception], ...] = (*cls._refusals, pulumi.RunError)
        source = f"stacks/Pulumi.{name}.yaml"
        try:
            configured = pulumi.Config("halab").get_object("stack")
            if describes_cloud(configured):
                cloud._build(name, name, configured, source, None)
            else:
                with cls._default_cloud(name, configured, source, pulumi.runtime.is_dry_run()) as description:
                    cloud._build(name, name, description, source, None)
        except refusals as error:
            pulumi.log.error(str(error))
            sys.exit(REPORTED)
        return cloud

    def _build(
        self, resource_name: str, name: str, description: object, source: str, opts: pulumi.ResourceOptions | None
    ) -> None:
        host = self._prepare(derive(parse(name, description, source)), description, pulumi.runtime.is_dry_run())
        topology = host.topology
        super().__init__(
            topology,
            plan(topology),
            host.keys.secrets,
            host.images,
            host.uri,
            host.domain_type,
            endpoints(topology, parts_of(topology.stack)),
            str(host.keys.ca),
            opts,
            resource_name=resource_name,
            stored=host.stored,
            turns=host.turns and replace(host.turns, prepare=partial(self._as_run_error, host.turns.prepare)),
        )
        all_steps = pulumi.Output.all(*(step.id for step in self.bootstrap.commands.values()))
        self._finished = all_steps.apply(lambda _: self._finish(host))

    async def _finish(self, host: Host) -> None:
        """Call `host.built` in a thread. A verification takes a while, and must not hold up the program's other
        resources.
        """
        await asyncio.to_thread(self._as_run_error, host.built)

    def _as_run_error(self, work: Callable[..., None], *arguments: object) -> None:
        try:
            work(*arguments)
        except self._refusals as error:
            raise pulumi.RunError(str(error)) from None
