"""The manual's own code blocks, for tests that follow it."""

import re

from halab.project import ROOT


def block(page: str, containing: str) -> str:
    """The only code block of a page, such as "docs/guides/pulumi.md", that has this text."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    (matching,) = (text for text in blocks if containing in text)
    return str(matching)


def commands(page: str, containing: str) -> list[str]:
    """That block's lines, without their comments."""
    return [line.partition("  #")[0].strip() for line in block(page, containing).splitlines()]


def typed(page: str) -> list[str]:
    """Every command that a page shows after the prompt `$`, in order."""
    return re.findall(r"^\$ (.*)", (ROOT / page).read_text(), re.MULTILINE)
