"""The services of a cloud. Each has a folder with all that halab knows of it (docs/guides/add-a-service.md).

The files beside those folders are shared by several services.
"""

from collections.abc import Mapping

from halab.components.recipes.parts import ServicePart
from halab.components.services import interface
from halab.components.services.registry import declared
from halab.components.variant import Service, Stack

#: The parts of halab's own services.
PARTS: Mapping[Service, ServicePart] = {part.service: part for part in declared(ServicePart)}


def parts_of(stack: Stack) -> Mapping[Service, ServicePart]:
    """The parts of halab's services and of the stack's extensions. An extension's code runs only for its steps."""
    brought = {one.service: interface.brought_part(one) for one in stack.extensions if one.service}
    return {**PARTS, **brought}
