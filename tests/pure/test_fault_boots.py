"""A reboot is told from a fencing by what the nodes say."""

from __future__ import annotations

from types import SimpleNamespace

from halab.errors import HalabError
from halab.fault.nodes.boots import Boots

NODES = ("controller-1", "controller-2")
#: 2026-12-26 08:00:00 UTC
FIRST = "boot aaaa\nclock 1798272000\n"
AGAIN = "boot bbbb\nclock 1798272060\n"


def event(completed: str, status: str = "success") -> str:
    return (
        f'fencing <fence_event action="reboot" target="controller-1" client="pacemaker-controld.412" '
        f'origin="controller-2" status="{status}" delegate="controller-2" completed="{completed}"/>\n'
    )


def after(*rounds: tuple[str, str]) -> tuple[Boots, list[str]]:
    """The tracker after these answers of both nodes, and its last troubles. An empty answer is a node that is down."""
    said = dict.fromkeys(NODES, FIRST)

    class Node(str):
        name = property(str)

        def run(self, script: str, timeout: float) -> SimpleNamespace:
            if not said[self]:
                raise HalabError(f"{self}: no answer")
            return SimpleNamespace(stdout=said[self])

    nodes = list(map(Node, NODES))
    boots, troubles = Boots(nodes), list[str]()
    for answers in rounds:
        said.update(zip(NODES, answers, strict=True))
        troubles = boots.check(nodes)
    return boots, troubles


def test_a_node_that_is_shutting_down_or_silent_is_a_trouble_and_has_not_rebooted_yet() -> None:
    boots, troubles = after((FIRST + "stopping yes\n", ""))
    assert troubles == ["controller-1 is shutting down", "controller-2: no answer"]
    assert not boots.rebooted


def test_a_new_boot_after_an_orderly_shutdown_is_a_reboot() -> None:
    boots, troubles = after((AGAIN, FIRST))
    assert (set(boots.rebooted), set(boots.fenced), troubles) == ({"controller-1"}, set(), [])


def test_a_new_boot_without_a_shutdown_is_no_reboot() -> None:
    assert not after((AGAIN + "cut yes\n", FIRST))[0].rebooted


def test_a_node_that_is_fenced_after_its_shutdown_stays_fenced_when_the_history_is_gone() -> None:
    boots, _ = after((AGAIN, FIRST), (AGAIN, FIRST + event("2026-12-26 08:00:30.123456Z")), (AGAIN, FIRST))
    assert (set(boots.rebooted), set(boots.fenced)) == (set(), {"controller-1"})


def test_an_earlier_fencing_and_a_failed_one_do_not_count() -> None:
    history = event("2026-12-26 08:59:30.123456 +01:00") + event("2026-12-26 08:00:30Z", "failed")
    boots, _ = after((AGAIN, FIRST + history))
    assert (set(boots.rebooted), set(boots.fenced)) == ({"controller-1"}, set())
