"""The benchmarks use the lab's clouds."""

from tests.lab.conftest import cloud, processes

__all__ = ["cloud", "processes"]
