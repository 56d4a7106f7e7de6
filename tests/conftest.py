"""The levels of `./halab test`. A test without a marker runs at every level that has its tier."""

import pytest


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "thorough: slow, or needs the Pulumi CLI; runs under --all and --long")
    config.addinivalue_line("markers", "long: runs under --long only")
