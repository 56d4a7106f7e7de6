"""From arguments, or a stack's configuration, to a cloud's resources. `halab.pulumi.Cloud` adds the host's side."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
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
from halab.components.services import PARTS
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
    """What a cloud gets from its host; `topology` has the timers that suit it. `built` follows the last step."""

    uri: str
    domain_type: str
    images: Mapping[str, Image | Tree]
    keys: Keys
    stored: Stored
    topology: Topology
    built: Callable[[], None] = lambda: None


class CloudBase(Lab):
    """A subclass says where the variants' stack files are, how the host is prepared, and which errors are refusals."""

    _project: ClassVar[Path]
    _prepare: ClassVar[staticmethod[[Topology, object, bool], Host]]
    _default_cloud: ClassVar[staticmethod[[str, object, str, bool], AbstractContextManager[object]]]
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
        """The stack's own cloud, as `halab:stack` describes it; by default `collapsed` on free addresses.

        A refusal is logged and ends the program.
        """
        cloud, name = cls.__new__(cls), pulumi.get_stack()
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
            endpoints(topology, PARTS),
            str(host.keys.ca),
            opts,
            resource_name=resource_name,
            stored=host.stored,
        )
        all_steps = pulumi.Output.all(*(step.id for step in self.bootstrap.commands.values()))
        self._finished: pulumi.Output[None] = all_steps.apply(lambda _: self._finish(host))

    async def _finish(self, host: Host) -> None:
        """A verification takes a while, during which the program's other resources must get their answers."""
        try:
            await asyncio.to_thread(host.built)
        except self._refusals as error:
            raise pulumi.RunError(str(error)) from None
