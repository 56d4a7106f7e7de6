"""The services a cloud is made of: one module and one recipe each, and what each tells the other services."""

from collections.abc import Mapping

from halab.components.recipes.parts import ServicePart
from halab.components.services import horizon, openstack, swift
from halab.components.services.registry import declared
from halab.components.variant import Service

#: Every service's part.
PARTS: Mapping[Service, ServicePart] = {part.service: part for part in declared(ServicePart)}
#: Every API that a node can run: keystone's catalog in the image has not all of them.
APIS = (*openstack.apis(), horizon.HORIZON, swift.SWIFT)
