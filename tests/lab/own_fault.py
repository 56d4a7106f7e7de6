"""The fault of examples/own_fault, on a cloud whose stack file names that folder."""

from __future__ import annotations

from halab.project import ROOT
from tests.lab.cli import Cli

EXAMPLE = ROOT / "examples/own_fault"
NAME = "glance-hang"


def assert_runs_and_is_compared(lab: Cli) -> None:
    """It leaves the cloud healthy."""
    (listed,) = (fault for fault in lab.json("fault", "list")["faults"] if fault["name"] == NAME)
    assert listed["applies"]

    result = lab.json("fault", "run", NAME, "--no-restore")
    (victim,) = result["victims"]
    print(f"[lab] {NAME}: listing lost {result['probes']['listing']['lost']} s; healthy after {result['well']} s")
    assert (result["fault"], result["verdict"], result["goals"]) == (NAME, "pass", {"listing": 10})
    assert f"glance-api on {victim} stopped by SIGSTOP" in [text for _, text in result["events"]]

    rows = lab.json("compare", "--stack", lab.stack)["rows"]
    # On a cloud with the user's own changes, the runs are in a further row, whose name says so.
    cells = [row["cells"][0] for row in rows if row["fault"].startswith(NAME) and row["measure"] == "listing"]
    assert {cell["goal"] for cell in cells} == {10}
    assert any(cell["runs"] for cell in cells) or result["starved"], "only a starved run is left out"
