"""./halab dashboard as a whole, over a recorded cloud: its page in a browser, and its end."""

from __future__ import annotations

import json
import signal
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from halab.host.files import write_json
from halab.stack.keys import Keys
from halab.verify.browser import PROGRAM
from tests.engine import recorded_cloud as recorded
from tests.engine.browser import Browser
from tests.engine.private_libvirt import libvirtd, needs_libvirt

pytestmark = pytest.mark.thorough
DESCRIPTION = "controller-1 powered off"
RESULT = {
    "ok": True,
    "problem": "",
    "probes": {"ping": {"lost": 4.0}, "api": {"lost": 31.0}},
    "missed": ["api"],
    "goals": {"ping": 25, "api": 30},
    "well": 75.2,
    "acknowledged": 163,
    "lost": 0,
    "hands": [],
}


@pytest.fixture
def folder() -> Iterator[Path]:
    """Its path is short enough for a socket's."""
    with tempfile.TemporaryDirectory(prefix="hl-") as found:
        yield Path(found)


def until(condition: Callable[[], Any], limit: float = 120.0) -> None:
    deadline = time.monotonic() + limit
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def ask(url: str, **confirmed: str) -> Any:
    """The page's document; or a fault begun, as the page would."""
    if not confirmed:
        with urllib.request.urlopen(f"{url}state", timeout=60) as answer:
            return json.load(answer)
    headers = {"Origin": url[: url.index("/", 7)], "Content-Type": "application/json"}
    for fault, description in confirmed.items():
        data = json.dumps({"description": description}).encode()
        urllib.request.urlopen(urllib.request.Request(f"{url}faults/{fault}", data, headers), timeout=60).close()


@pytest.mark.skipif(PROGRAM is None, reason="needs chromium: ./halab test --yes installs it")
def test_the_page_shows_a_cloud_and_a_fault_is_run_only_when_it_was_confirmed(folder: Path) -> None:
    project, state = recorded.make(folder)
    recorded.record(project, clients={"api": recorded.samples(300, 0.03, range(100, 112))})
    (project / "result.json").write_text(json.dumps(RESULT))

    def asked() -> list[str]:
        return (project / "asked").read_text().splitlines()

    with recorded.dashboard(project, state) as (_, url), Browser(folder / "profile") as browser:
        browser.appear(width=390)
        browser.call("Page.navigate", url=url)
        browser.until("document.querySelector('#topology .vip.held') !== null")
        seen = browser.run("document.body.innerText")
        assert all(node in seen for node in ("controller-1", "storage-1", "compute-1"))
        assert "an outage of 12 s" in seen
        assert browser.run("document.documentElement.scrollWidth") <= 390, "a telephone need not scroll sideways"
        browser.run("document.getElementById('run-api-kill').closest('li').dispatchEvent(new Event('pointerenter'))")
        affected = browser.run("[...document.querySelectorAll('.affected h3')].map(name => name.innerText)")
        assert affected == ["api", "token", "login"]
        browser.run("document.getElementById('run-vip-owner-off').click()")
        assert browser.run("document.getElementById('confirm-description').innerText") == DESCRIPTION
        browser.run("document.activeElement.click()")  # Enter, without a look
        browser.until("!document.getElementById('confirm').open")
        assert not asked()
        # Faster than the browser tells of the cancelled dialog's end.
        clicks = ["run-vip-owner-off", "confirm-no", "run-vip-owner-off", "confirm-yes"]
        browser.run(f"{json.dumps(clicks)}.forEach(id => document.getElementById(id).click())")
        browser.until("document.querySelector('#injected table') !== null")
        # The result is shown while the run still cleans up.
        browser.until("!document.querySelector('#injected h2').innerText.endsWith('is running')")
        assert asked() == [f"vip-owner-off; restore ''; {DESCRIPTION}"]
        assert "vip-owner-off was survived" in browser.run("document.getElementById('injected').innerText")


def test_ctrl_c_ends_the_dashboard_and_undoes_its_fault(folder: Path) -> None:
    project, state = recorded.make(folder)
    recorded.record(project)
    with recorded.dashboard(project, state) as (process, url):
        until(lambda: ask(url)["report"])
        ask(url, **{"vip-owner-off": DESCRIPTION})
        until(lambda: (project / "asked").read_text())
        process.send_signal(signal.SIGTERM)  # a Ctrl-C that a shell's background ignores
        assert process.wait(120) == 0
    assert (project / "asked").read_text().endswith("undone\n")


def test_a_stack_that_is_not_up_says_so_and_how_to_bring_it_up(folder: Path) -> None:
    project, state = recorded.make(folder)
    (state / "stacks" / "collapsed" / "halab.json").unlink()
    with recorded.dashboard(project, state) as (_, url):
        until(lambda: not ask(url)["up"])
        assert "run ./halab up" in ask(url)["why"]


@needs_libvirt
def test_a_stack_that_is_watched_goes_down_as_if_it_were_not() -> None:
    with libvirtd("collapsed") as hypervisor:
        root = hypervisor.paths.root
        state = root.parent.parent
        Keys.create("collapsed", state)
        write_json(root / "halab.json", {"hypervisor": "embedded"})
        with recorded.dashboard(recorded.ROOT, state, "halab") as (_, url):
            until(lambda: ask(url)["clients"][0]["samples"])
            assert hypervisor.stop() == []
            until(lambda: not ask(url)["up"])
