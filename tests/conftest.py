"""The levels of `./halab test`. A test without a marker runs at every level that has its tier."""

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


def pytest_configure(config: pytest.Config) -> None:
    os.environ.pop("HALAB_STACK", None)
    config.addinivalue_line("markers", "thorough: slow, or needs the Pulumi CLI; runs under --all and --long")
    config.addinivalue_line("markers", "long: runs under --long only")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Two files of the lab run first, and therefore beside each other.

    The stock host uses one core for ten minutes. At the end of the lab, it would leave the other core idle. Restoring
    VMs can halt a virtual host for seconds, which costs a cloud of containers its database. The stock host's clock
    counts instructions, so it does not notice.
    """
    items.sort(key=lambda item: item.path.name not in ("test_stock_host.py", "test_system_libvirtd.py"))
