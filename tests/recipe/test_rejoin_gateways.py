"""A returning gateway chassis gives up its row only if routers would otherwise move back to it."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from halab.project import ROOT

SCRIPT = (ROOT / "components/services/ovn/files/rejoin_gateways.sh").read_text()
#: `choices` has the rows of Gateway_Chassis, and `rescheduled` those after neutron has seen a chassis go.
FAKES = """
ovs-vsctl() { echo '"ssl:192.0.2.1:6642"'; }
ovn-nbctl() { if [[ $* == *Gateway_Chassis ]]; then cat choices; else cat "${*: -1}" 2>/dev/null || :; fi; }
ovn-sbctl() {
    case $* in
        *' get Chassis '*) echo row ;;
        *' find Port_Binding '*) cat bound ;;
        *' chassis-del '*) echo "deleted ${*: -1}" && cp rescheduled choices ;;
    esac
}
sleep() { SECONDS=$((SECONDS + 5)); }
"""
FIRST = "lrp-a_controller-2,1\nlrp-a_controller-1,10\nlrp-b_controller-2,2\n"
LAST = "lrp-a_controller-1,1\nlrp-a_controller-2,2\n"
DELETED = "deleted controller-1\n"


def rejoin(folder: Path, fakes: str = "", **files: str) -> str:
    for name, text in {"system-id.conf": "controller-1", "choices": FIRST, "bound": "", **files}.items():
        (folder / name).write_text(text)
    script = FAKES + fakes + SCRIPT.replace("/etc/openvswitch/", "")
    return subprocess.check_output(["bash", "-c", script, "rejoin", "yield"], cwd=folder, text=True)


def test_the_first_choice_of_a_router_that_has_moved_registers_again(tmp_path: Path) -> None:
    assert rejoin(tmp_path, rescheduled=LAST) == f"{DELETED}the routers stay where they have moved\n"


def test_it_starts_all_the_same_if_neutron_does_not_reschedule(tmp_path: Path) -> None:
    assert rejoin(tmp_path, rescheduled=FIRST).startswith(f"{DELETED}neutron has not rescheduled the routers")


def test_it_leaves_again_if_the_event_went_to_a_lost_neutron(tmp_path: Path) -> None:
    deaf_once = """
    sleep() { :; }
    cp() { [ ! -e missed ] || command cp "$@"; touch missed; }
    """
    assert (
        rejoin(tmp_path, deaf_once, rescheduled=LAST) == f"{DELETED}{DELETED}the routers stay where they have moved\n"
    )


@pytest.mark.parametrize("files", [{"choices": LAST}, {"bound": "cr-lrp-a"}], ids=["last choice", "has its router"])
def test_a_chassis_to_which_no_router_would_move_keeps_its_row(tmp_path: Path, files: dict[str, str]) -> None:
    assert rejoin(tmp_path, **files) == ""


@pytest.mark.parametrize(("group", "is_first"), [("router-a", True), ("router-b", False)])
def test_the_groups_of_chassis_of_a_newer_neutron_count_if_a_router_has_them(
    tmp_path: Path, group: str, is_first: bool
) -> None:
    tables = {
        "HA_Chassis": "a2,controller-2,9\na1,controller-1,10\nb1,controller-1,1\nb2,controller-2,2\n",
        "HA_Chassis_Group": "router-a,a2 a1\nrouter-b,b1 b2\n",
        "Logical_Router_Port": f"\n{group}\n",
    }
    assert rejoin(tmp_path, choices="", rescheduled="", **tables).startswith(DELETED) is is_first


@pytest.mark.parametrize("client", ["ovn-nbctl", "ovn-sbctl"])
def test_a_database_that_is_away_does_not_keep_it_from_starting(tmp_path: Path, client: str) -> None:
    assert rejoin(tmp_path, f"{client}() {{ false; }}\n") == ""
