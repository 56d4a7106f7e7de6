"""Highly available OpenStack test clouds. `halab.Cloud` is the handle to a cloud, and `halab.fault` breaks it."""

import importlib
import warnings
from typing import TYPE_CHECKING

from halab.errors import HalabError as HalabError
from halab.errors import RefusedError as RefusedError

# asyncssh knows DSA keys, which cryptography warns of at import; halab's are all Ed25519.
warnings.filterwarnings("ignore", message="DSA is deprecated", module="asyncssh")

if TYPE_CHECKING:
    from halab.api.exports import *  # noqa: F403
else:

    def __getattr__(name):
        """The API is imported on first use, because every command and every Pulumi program imports this package."""
        if (name[0].isupper() or name == "__all__") and hasattr(
            api := importlib.import_module("halab.api.exports"), name
        ):
            return getattr(api, name)
        raise AttributeError(f"module 'halab' has no attribute {name!r}")
