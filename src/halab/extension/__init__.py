"""What an extension's `__init__.py` describes its service with (docs/guides/add-a-service.md)."""

from halab.components.recipes.recipe import File
from halab.components.recipes.resetting import Bookkeeping, Worker, folder
from halab.components.services.interface import Sections, Site, api_part, service_beside

__all__ = ["Bookkeeping", "File", "Sections", "Site", "Worker", "api_part", "folder", "service_beside"]
