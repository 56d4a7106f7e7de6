"""The upgrade procedures that the core projects' modules declare."""

from __future__ import annotations

from collections.abc import Mapping

from halab.components.recipes.upgrading import COMPUTES as COMPUTES
from halab.components.recipes.upgrading import Procedure
from halab.components.services.registry import declared

PROCEDURES: Mapping[str, Procedure] = {str(procedure.service): procedure for procedure in declared(Procedure)}
