"""What an extension's checks.py writes the checks of `halab verify` with (docs/guides/add-a-service.md)."""

from halab.components.variant.service import Service, api_of
from halab.verify import client
from halab.verify.client import Refused, until
from halab.verify.context import Context
from halab.verify.report import Finding

__all__ = ["Context", "Finding", "Refused", "User", "until"]


class User(client.User):
    """halab's account in the cloud, which has the admin role. `request_json` asks a service's API on its VIP."""

    def delete_later(self, service: Service, path: str) -> None:
        """`cleanup` will send DELETE to this path until it is gone."""
        self.undo.append((api_of(service), "DELETE", path, None))
