"""The generated parts of the manual: `python -m tests.manual` renews them."""

from pathlib import Path

from tests.manual import commands, python_api, tables


def pages() -> dict[Path, str]:
    """Each page that is generated or has a generated table, as it should be."""
    return {
        **tables.pages(),
        commands.PAGE: commands.page(),
        python_api.PAGE: python_api.page(),
    }
