"""What all tiers share. pyproject.toml has the markers; a test without one runs at every level that has its tier."""

import gc
import os

import pytest

from halab import pytest_plugin

pytest_plugins = ["pytester"]
pytest.register_assert_rewrite("tests.lab.cli", "tests.lab.cloud", "tests.lab.incidents")
pytest.register_assert_rewrite(*(f"tests.{tier}.support" for tier in ("pure", "recipe", "engine", "lab")))


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Where halab is installed, its entry point has registered the plugin already."""
    if not pluginmanager.has_plugin("halab"):
        pluginmanager.register(pytest_plugin, "halab")


def pytest_configure() -> None:
    os.environ.pop("HALAB_STACK", None)


def pytest_collection_finish() -> None:
    """The collected tests and their modules stay to the end, so searching them for garbage is wasted time."""
    gc.freeze()
    gc.set_threshold(20_000, 20, 20)
