"""`./halab --help`, and the help of each command."""

from __future__ import annotations

import pytest

from halab.cli.app import GROUPS, command_tree, run


def help_of(capsys: pytest.CaptureFixture[str], *command: str) -> str:
    """With all text on one line."""
    assert run([*command, "--help"]) == 0
    return " ".join(capsys.readouterr().out.split())


def test_every_command_stands_in_a_group_and_the_groups_keep_their_order(capsys: pytest.CaptureFixture[str]) -> None:
    visible = [name for name, command in command_tree().commands.items() if not command.hidden]
    assert visible == [name for names in GROUPS.values() for name in names]
    text = help_of(capsys)
    positions = [text.index(title) for title in GROUPS]
    assert positions == sorted(positions)


def test_the_help_says_where_data_is_lost(capsys: pytest.CaptureFixture[str]) -> None:
    assert "Where data is lost: down, prune and uninstall" in help_of(capsys)
    assert "with all its data" in help_of(capsys, "down")


@pytest.mark.parametrize("command", ["fault run", "fault report", "compare", "ssh", "new"])
def test_arguments_show_no_python_type_and_no_double_brackets(capsys: pytest.CaptureFixture[str], command: str) -> None:
    text = help_of(capsys, *command.split())
    assert [noise for noise in ("<list", "<str>", "<path>", "<bool>", "[[") if noise in text] == []
