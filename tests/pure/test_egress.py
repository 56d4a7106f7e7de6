"""What `networks.egress` changes, and where it is refused."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from halab.backend.network import egress
from halab.components.model.secrets import Secrets
from halab.components.model.topology import derive
from halab.components.nodes.seed import seed
from halab.components.plan import plan
from halab.components.variant import StackError
from halab.components.variant.loading import described
from halab.errors import RefusedError
from tests.lab.trial import STACK
from tests.pure.support.scale import example

OFF = example("full")
ON = derive(replace(OFF.stack, networks=replace(OFF.stack.networks, egress=True)))


def test_switching_it_on_changes_two_steps_of_the_gateway_and_no_machine(secrets: Secrets) -> None:
    off, on = ({(step.name, step.script()) for step in plan(topology).steps} for topology in (OFF, ON))
    assert {name for name, _ in off ^ on} == {"gateway.configure@gateway-1", "egress.configure@gateway-1"}
    assert [seed(ON, node, secrets) for node in ON.nodes] == [seed(OFF, node, secrets) for node in OFF.nodes]


@pytest.mark.parametrize(
    ("uid", "uri", "rule"), [(1000, "qemu:///system", "only root"), (0, "qemu+ssh://far.test/system", "on this host")]
)
def test_it_needs_root_and_a_local_hypervisor(
    uid: int, uri: str, rule: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: uid)
    egress.require(OFF, uri)
    with pytest.raises(RefusedError, match=f"networks.egress: true: .*{rule}"):
        egress.require(ON, uri)


def test_a_stack_without_a_gateway_is_refused() -> None:
    with pytest.raises(StackError, match=r"networks\.egress.*true.*gateway"):
        described("bare", f"{STACK}    networks: {{egress: true}}\n".encode(), "Pulumi.bare.yaml")
