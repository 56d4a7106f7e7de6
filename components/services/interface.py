"""How an OpenStack API becomes a part of a cloud. `halab.extension` publishes these names, so they are promised."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from halab.components import extensions
from halab.components.extensions import Extension, ExtensionError
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services import brought, messaging, openstack, redis
from halab.components.variant import Service
from halab.components.variant.extension.manifest import read_manifest, service_of
from halab.components.variant.service import BUILT_IN, MANIFEST, api_of

#: How a file's content stands for a secret, which only the node fills in.
_SECRET = re.compile(r"@\{([A-Z][A-Z0-9_]*)\}")
#: The options of a configuration file, by section.
Sections = Mapping[str, Mapping[str, str]]


def service_beside(file: str) -> Service:
    """The service that the service.yaml in the same folder describes. Pass `__file__`."""
    folder = Path(file).parent
    if folder.parent.samefile(BUILT_IN):
        return Service(folder.name.replace("_", "-"))
    return service_of(read_manifest(folder / MANIFEST))


@dataclass(frozen=True, slots=True)
class Site:
    """One node of a service, with what its configuration needs to know of the cloud."""

    _topology: Topology
    _node: Node
    _service: Service

    @property
    def name(self) -> str:
        """The node's name, such as controller-1."""
        return self._node.name

    @property
    def address(self) -> str:
        """The node's IP address."""
        return str(self._node.ip)

    @property
    def domain(self) -> str:
        """The cloud's DNS domain."""
        return self._topology.domain

    def nodes(self, service: str) -> dict[str, str]:
        """The IP addresses of the nodes that run a service, by their names."""
        return {node.name: str(node.ip) for node in self._topology.nodes if service in node.services}

    def url(self, service: str) -> str:
        """The URL of a service's API on its VIP. The CA for it is in /etc/halab/ca.pem."""
        return openstack.endpoint(self._topology, api_of(self._topology.stack.service(service)))

    def secret(self, name: str) -> str:
        """A placeholder for a password that all nodes of the service share. The node replaces it by 48 hex digits."""
        if not re.fullmatch(r"[A-Za-z0-9_]+", name):
            raise ValueError(f"{name!r}: a secret's name of letters, digits and _ is needed")
        return f"@{{{self._service.upper()}_{name.upper()}}}"

    @property
    def database(self) -> dict[str, str]:
        """The section `database`."""
        return openstack.database(self._topology, api_of(self._service).user)

    @property
    def authtoken(self) -> dict[str, str]:
        """The section `keystone_authtoken`."""
        return openstack.authtoken(self._topology, api_of(self._service), self._node)

    @property
    def credentials(self) -> dict[str, str]:
        """The options of keystoneauth by which the service calls other services as its own user."""
        return openstack.credentials(self._topology, api_of(self._service))

    @property
    def transport_url(self) -> str:
        """The option of that name. The service needs `queue: true`."""
        if not self._service.facts.queue:
            raise ValueError(f"transport_url needs queue: true in {MANIFEST}")
        return messaging.url(self._topology, messaging.own_account(self._service))

    @property
    def rabbit(self) -> dict[str, str]:
        """The section `oslo_messaging_rabbit`."""
        return messaging.options(self._topology)

    @property
    def coordination_url(self) -> str:
        """The URL by which tooz takes locks in Redis. The stack has to run redis."""
        if not self._topology.running(Service.REDIS):
            raise ValueError("coordination_url needs a role that runs redis")
        return redis.url(self._topology)


def api_part(
    file: str,
    config: Callable[[Site], Sections],
    files: Callable[[Site], Iterable[File]] = lambda site: (),
    secrets: Iterable[str] = (),
) -> ServicePart:
    """The part of the service whose folder has `file`: its API under uwsgi, its workers and its database's schema.

    `config` gives the sections of /etc/NAME/NAME.conf for a node, and `files` gives any further files. `secrets` names
    those that the folder's NAME.sh reads by `secret`.
    """
    service = service_beside(file)
    return _part(service, _recipe(service, Path(file).with_name(f"{service}.sh")), config, files, secrets)


def _part(
    service: Service,
    recipe: Recipe,
    config: Callable[[Site], Sections],
    files: Callable[[Site], Iterable[File]],
    secrets: Iterable[str],
) -> ServicePart:
    api = api_of(service)
    named_secrets = frozenset(secrets)
    gates = [f"{needed}.ready" for needed in service.facts.needs]
    environment = []
    if service.facts.queue:
        gates.append("messaging.ready")
        environment.append(messaging.process(api.unit))

    part = openstack.part(
        api,
        recipe,
        f"/etc/{api.user}/{api.user}.conf",
        lambda topology, node: openstack.ini(config(Site(topology, node, service))),
        more_files=lambda topology, node: tuple(files(Site(topology, node, service))),
        start_after=tuple(gates),
        environment=tuple(environment),
        secrets=named_secrets,
    )
    return replace(part, steps=lambda topology: tuple(map(_with_its_secrets, part.steps(topology))))


def _recipe(service: Service, file: Path) -> Recipe:
    if service.is_built_in:
        return Recipe(file, openstack.SHARED)
    recipe = Recipe(file, (*openstack.SHARED, *brought.SHARED))
    if not file.is_file() or "schema" not in recipe.actions():
        example = f"schema() {{ schema_by {service}-manage db sync; }}"
        raise ExtensionError(str(file), [f"a shell file with a function like this is needed: {example}"])
    return recipe


def _with_its_secrets(step: Step) -> Step:
    """The step, which also gets every secret that its files mention."""
    mentioned = {name for file in step.files for name in _SECRET.findall(file.content)}
    return replace(step, secrets=step.secrets | mentioned)


def outlined_part(service: Service) -> ServicePart:
    """The part of an extension's service as far as its service.yaml tells: its steps' names, but not their content."""
    recipe = Recipe(brought.SHARED[-1], openstack.SHARED, stage=service)
    part = _part(service, recipe, lambda site: {}, lambda site: (), ())
    return replace(part, steps=lambda topology: brought.completed(topology, api_of(service), part.steps(topology)))


def brought_part(extension: Extension) -> ServicePart:
    """The part of an extension's service. Its listener and resource follow from its service.yaml alone."""
    assert extension.service is not None
    service = extension.service
    api = api_of(service)

    def steps(topology: Topology) -> tuple[Step, ...]:
        file = extensions.folder_of(extension) / f"{extensions.PACKAGE}.py"
        part = getattr(extensions.module(extension, extensions.PACKAGE), "PART", None)
        if not isinstance(part, ServicePart):
            raise ExtensionError(str(file), ["PART = api_part(__file__, config) is needed"])
        with extensions.blamed(file):
            return brought.completed(topology, api, part.steps(topology))

    return replace(outlined_part(service), steps=steps)
