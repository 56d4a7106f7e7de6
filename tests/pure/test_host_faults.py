"""While a lab host is lost, a fault checks that the cluster waits for a BMC or a person."""

from __future__ import annotations

from collections.abc import Sequence
from types import SimpleNamespace

import pytest

from halab.backend.power import UNKNOWN, PowerState
from halab.errors import HalabError
from halab.fault import hosts
from halab.fault.history import Kind
from halab.fault.nodes.observers import PowerStates
from tests.pure.support.lab_hosts import BMC, example


class Scenario:
    """Its time passes only by `sleep`. `done` has the kinds of its notes, and the hosts that were confirmed."""

    def __init__(self, *, bmc: bool) -> None:
        self.now, self.done = 0.0, list[str]()
        self.cloud = SimpleNamespace(
            topology=example(**{"hypervisor.hosts.lab-2.bmc": BMC if bmc else None}),
            node=str,
            recover=lambda confirm_off: self.done.append(confirm_off),
        )

    def clock(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def note(self, kind: Kind, text: str) -> None:
        self.done.append(kind)

    def wait(self, *_: object) -> None: ...


@pytest.mark.parametrize(
    ("fault", "power", "off_after", "state", "done"),
    [
        pytest.param(hosts.HostCut, "", 999, "pass", [], id="nobody confirms a cut"),
        pytest.param(hosts.HostOff, "", 999, "pass", [Kind.OPERATOR, "lab-2"], id="a person confirms a loss"),
        pytest.param(hosts.HostCut, "off", 90, "pass", [], id="the BMC acts"),
        pytest.param(hosts.HostCut, "on", 999, "pass", [Kind.TIMEOUT], id="the BMC never acts"),
        pytest.param(hosts.HostCut, "", 30, "fail", [], id="off without a second level"),
        pytest.param(hosts.HostOff, "on", 30, "fail", [], id="off although the BMC reports power"),
        pytest.param(hosts.HostCut, "", None, "unknown", [], id="no member answers"),
    ],
)
def test_a_node_may_count_as_off_only_when_its_host_is_known_to_be_off(
    monkeypatch: pytest.MonkeyPatch,
    fault: type[hosts.HostCut],
    power: str,
    off_after: float | None,
    state: str,
    done: Sequence[str],
) -> None:
    scenario = Scenario(bmc=bool(power))

    def taken_for_off(*_: object) -> dict[str, bool]:
        if off_after is None:
            raise HalabError("no member answers")
        return {"controller-2": scenario.now >= off_after, "compute-2": scenario.now >= off_after + 60}

    monkeypatch.setattr(hosts, "taken_for_off", taken_for_off)
    monkeypatch.setattr(hosts.ipmi, "power", lambda *_: power)
    (verdict,) = hosts.attend(scenario, fault(scenario.cloud, SimpleNamespace(name="controller-2")), 300)
    assert (verdict.state, scenario.done) == (state, done)


@pytest.mark.parametrize(("cpu", "expected"), [(5, ["node"]), (900, [])], ids=["rebooted", "only cut off"])
def test_a_restart_is_seen_although_the_rebooted_host_hands_out_the_same_id(cpu: int, expected: list[str]) -> None:
    states = [PowerState("1", "running", 800), UNKNOWN, *(PowerState("1", "running", cpu + n) for n in (0, 1))]
    power, restarted = SimpleNamespace(vms=lambda: {"node": states.pop(0)}), list[str]()
    observer = PowerStates(restarted.append)
    observer.setup(SimpleNamespace(connection=SimpleNamespace(power=power)))
    while states:
        observer.invoke(0)
    assert restarted == expected
