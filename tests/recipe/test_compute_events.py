"""A compute whose first connection to libvirt gets no events."""

from __future__ import annotations

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from tests.recipe.support.rebuild import PROJECT, TOOL, Witness

RESTART = "systemctl restart nova-compute.service"


@pytest.mark.parametrize(
    ("journal", "restarts"),
    [("URI qemu:///system does not support events: could not initialize", True), ("Connection event '1'", False)],
)
def test_nova_compute_restarts_only_if_it_gets_no_events(witness: Witness, journal: str, restarts: bool) -> None:
    (journalctl := witness.root / "bin" / "journalctl").write_text(TOOL)
    journalctl.chmod(0o755)
    witness.answers("journalctl", f"{journal}; Looking for unclaimed instances stuck in BUILDING status")
    done = witness.run(derive(load(PROJECT, "instances")), "nova-compute.events@compute-1", "events")
    assert (done.returncode, RESTART in witness.asked) == (0, restarts), done.stderr
    assert witness.asked[-1].startswith("journalctl"), "a restart is followed until nova-compute has started"
