"""What the documents promise is there."""

from __future__ import annotations

import html
import re
from pathlib import Path

import pytest

from halab.cli.app import command_tree
from halab.components.model.topology import derive
from halab.components.variant import load
from tests import manual

ROOT = Path(__file__).parents[2]
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").rglob("*.md"))]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_link_of_a_page_leads_to_a_file(page: Path) -> None:
    for target in re.findall(r"\]\(([^)#]+)\)", page.read_text()):
        assert (page.parent / target).exists(), target


def test_the_picture_shows_the_default_stack_as_it_is() -> None:
    picture = html.unescape((ROOT / "docs" / "pictures" / "topology.svg").read_text())
    topology = derive(load(ROOT, "collapsed"))
    for node in topology.nodes:
        assert f">{node.name}<" in picture, "run ./halab graph --format svg > docs/pictures/topology.svg"
        assert f">{node.ip}<" in picture
    for vip in topology.vips:
        assert f">{vip.ip}<" in picture


@pytest.mark.parametrize("page", [page for page in PAGES if page != manual.commands.PAGE], ids=lambda page: page.name)
def test_every_command_and_option_that_a_page_shows_exists(page: Path) -> None:
    known = command_tree().commands
    for name, rest in re.findall(r"\./halab ([a-z][a-z-]*)([^`\n#|]*)", page.read_text()):
        assert name in known
        said = rest.partition(" -- ")[0]
        command = getattr(known[name], "commands", {}).get(said.strip().partition(" ")[0], known[name])
        options = {option for one in command.params for option in (*one.opts, *one.secondary_opts)}
        assert set(re.findall(r"(?<!\S)--?[a-z][a-z-]*", said)) <= {*options, "--help"}, f"{name} {rest}"


def test_the_generated_pages_and_tables_are_current() -> None:
    for page, content in manual.pages().items():
        assert page.read_text() == content, "PYTHONPATH=src .venv/bin/python -m tests.manual"


def test_the_index_leads_to_every_page_of_the_manual() -> None:
    index = ROOT / "docs" / "README.md"
    linked = {index.parent / target for target in re.findall(r"\]\(([^)#]+)", index.read_text())}
    assert set((ROOT / "docs").rglob("*.md")) - linked == {index}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_link_to_a_section_leads_to_a_heading(page: Path) -> None:
    for file, anchor in re.findall(r"\]\(([\w./-]*)#([^)]+)\)", page.read_text()):
        headings = re.findall(r"^#+ (.*)", (page.parent / file if file else page).read_text(), re.MULTILINE)
        assert anchor in [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]
