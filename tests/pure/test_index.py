"""uv is sent where pip would go. pip itself reads the settings."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from halab.image import index

CONFIG = """
[global]
index-url = https://global.example/simple
proxy = http://me:it's@proxy.example:3128
trusted-host =
    one.example
    two.example:8443
[install]
index-url = https://install.example/simple
extra-index-url = https://extra.example/simple
[download]
cert = /for/another/command
"""


@pytest.fixture(autouse=True)
def pip_config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_", "SSL_"))]:
        monkeypatch.delenv(name)
    (tmp_path / "pip.conf").write_text(CONFIG)
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))


def test_the_section_of_install_outranks_the_global_one_and_all_of_the_way_is_passed_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("https_proxy", "http://another.example")
    variables = index.environment()
    assert variables["UV_DEFAULT_INDEX"] == "https://install.example/simple"
    assert variables["UV_INDEX"] == "https://extra.example/simple"
    assert variables["UV_INDEX_STRATEGY"] == "unsafe-best-match"
    assert variables["UV_INSECURE_HOST"] == "one.example two.example:8443"
    assert variables["https_proxy"] == variables["HTTPS_PROXY"] == "http://me:it's@proxy.example:3128"
    assert "/for/another/command" not in variables.values()


def test_pip_s_variables_outrank_its_files_and_uv_s_own_outrank_both(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PIP_INDEX_URL", "https://variable.example/simple")
    monkeypatch.setenv("UV_INSECURE_HOST", "mine.example")
    variables = index.environment()
    assert variables["UV_DEFAULT_INDEX"] == "https://variable.example/simple"
    assert "UV_INSECURE_HOST" not in variables
