"""`components.topology`, as copies of the `__main__.py` of halab 0.1.0 and 0.2.0 import it."""

from halab.components.model.topology import derive

__all__ = ["derive"]
