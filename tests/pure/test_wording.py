"""Messages and help texts use the field's words."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.cli.app import run
from tests.released import observe

ROOT = Path(__file__).parents[2]
#: Each private idiom, and the word to write instead.
IDIOMS = {
    r"\b(is|are|was|were|be|been|not|all|stays?|again) well\b(?!-)|\bwell again\b": "healthy",
    r"\bmend(s|ed|ing)?\b": "fix, repair",
    r"\b(blows?|strikes?|struck)\b": "inject, injection",
    r"\bcables?\b": "link",
    r"\bcards?\b": "NIC",
    r"\bquestions?\b": "check, request",
    r"\bin vain\b": "failed",
    r"\banew\b": "again, restarted",
    r"(?<=.)\bgolden clouds?\b": "golden snapshot",  # The bare words are a released JSON key.
    r"\bwitness\b": "canary instance",
    r"\b(calm|breach)\b": "baseline, violation",
    r"\bby design not\b": "known limitation",
    r"\b(brings?|brought) (it |them )?back\b": "restore",
}


def idioms(text: str) -> list[str]:
    found = ((re.search(pattern, text, re.IGNORECASE), word) for pattern, word in IDIOMS.items())
    return [f"{match[0]!r}: write {word}" for match, word in found if match]


def messages(source: str) -> Iterator[tuple[int, str]]:
    """The string literals that are not docstrings. A single word is a key or a name, and no message."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and " " in node.value:
            yield from [] if node in docstrings else [(node.lineno, node.value)]


def test_an_idiom_is_found_in_a_message_but_not_in_a_key_or_in_ordinary_english() -> None:
    source = 'say(f"{name} is well")\nrow["mend"] = "it works as well"\nsay("pull the cable")'
    found = [(line, idiom) for line, text in messages(source) for idiom in idioms(text)]
    assert sorted(found) == [(1, "'is well': write healthy"), (3, "'cable': write link")]


def test_no_message_uses_a_private_idiom() -> None:
    files = [*(ROOT / "src/halab").rglob("*.py"), *(ROOT / "components/variant").rglob("*.py")]
    found = [
        f"{file.relative_to(ROOT)}:{line}: {idiom}"
        for file in files
        for line, text in messages(file.read_text())
        for idiom in idioms(text)
    ]
    assert found == []


@pytest.mark.parametrize("command", sorted(observe.commands()))
def test_a_help_page_has_no_idiom_and_shows_no_type_for_a_flag(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([*command.split()[1:], "--help"]) == 0
    page = " ".join(capsys.readouterr().out.replace("│", "").split())
    assert "--help" in page
    assert "<bool>" not in page
    assert idioms(page) == []
