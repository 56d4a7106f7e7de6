"""Highly available OpenStack test clouds. `halab.Cloud` is the handle to a cloud, and `halab.fault` breaks it."""

import importlib
import warnings
from typing import TYPE_CHECKING

from halab.errors import HalabError, RefusedError

if TYPE_CHECKING:
    from halab.api.cloud import Cloud
    from halab.api.node import Node

__all__ = ["Cloud", "HalabError", "Node", "RefusedError"]

# asyncssh knows DSA keys, which cryptography warns of at import; halab's are all Ed25519.
warnings.filterwarnings("ignore", message="DSA is deprecated", module="asyncssh")

#: Imported on first use, because every command and every Pulumi program imports this package.
_MODULES = {"Cloud": "halab.api.cloud", "Node": "halab.api.node"}

if not TYPE_CHECKING:

    def __getattr__(name):
        if name not in _MODULES:
            raise AttributeError(f"module 'halab' has no attribute {name!r}")
        return getattr(importlib.import_module(_MODULES[name]), name)
