"""White space and order in a stack file: what means nothing changes nothing, and a slip is told in plain words."""

from __future__ import annotations

import pytest

from halab.admission.new import Setting
from halab.components.variant import StackError
from halab.components.variant.document import tree
from halab.components.variant.loading import described
from halab.errors import RefusedError
from tests.pure.support.bad_input_files import COLLAPSED

LINES = COLLAPSED.splitlines()


def refusal(text: str) -> str:
    with pytest.raises(StackError) as caught:
        described("mine", text.encode(), "file")
    return str(caught.value)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (": ", ":\t"),
        ("\n", "\t\n"),
        ("\n", "\t# it's [so\r\n"),
        ("\n", "\n\t\n"),
        ("\n", "\n\t# so\n"),
        ("a, ", "a,\n         \t"),
    ],
)
def test_tabs_that_yaml_allows_are_spaces(old: str, new: str) -> None:
    clean = "\n".join(line for line in LINES if not line.startswith("#"))
    saved = clean.replace(old, new).encode()
    assert described("mine", saved, "file") == described("mine", clean.encode(), "file")
    assert tree(saved) == tree(clean.encode())


def test_the_order_of_a_role_s_services_makes_no_other_stack() -> None:
    turned = COLLAPSED.replace("galera, rabbitmq", "rabbitmq, galera")
    assert turned != COLLAPSED
    assert described("mine", turned.encode(), "file") == described("mine", COLLAPSED.encode(), "file")


@pytest.mark.parametrize("index", [index for index, line in enumerate(LINES[:-1]) if line.startswith("    ")])
@pytest.mark.parametrize("spaces", [" ", "   "])
def test_one_space_more_or_less_on_any_line_names_that_line(index: int, spaces: str) -> None:
    (said,) = refusal("\n".join([*LINES[:index], spaces + LINES[index][2:], *LINES[index + 1 :]])).splitlines()
    assert "is indented by" in said
    assert said.startswith(f"file:{index + 1}:") or f"in line {index + 1} " in said


@pytest.mark.parametrize(
    ("old", "new", "rule"),
    [
        ("placement]", "placement", "this [ needs its ]"),
        ("remote}", "remote", "this { needs its }"),
        ("count: 3", "count:\xa03", "a no-break space"),
        ("count: 3", "count:3", "a key needs a colon and a space"),
        ("membership: full", "membership full", "a key needs a colon and a space"),
        ("membership: full", 'membership: "full', "this quote is never closed"),
    ],
)
def test_what_is_left_unfinished_is_told_at_its_own_line(old: str, new: str, rule: str) -> None:
    number = next(number for number, line in enumerate(LINES, start=1) if old in line)
    (said,) = refusal(COLLAPSED.replace(old, new)).splitlines()
    assert said.startswith(f"file:{number}:")
    assert rule in said


@pytest.mark.parametrize("value", ["010", "0x10", "1_0", "1:30", "yes", "{count: 010}", "!!int 3", "{a: 1, a: 2}"])
def test_a_setting_is_read_as_the_file_is(value: str) -> None:
    with pytest.raises(RefusedError, match="--set trial: "):
        Setting.read(f"trial={value}")
