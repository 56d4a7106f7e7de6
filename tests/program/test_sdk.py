"""halab's shortcuts in Pulumi's SDK give what the SDK's own code gives."""

from __future__ import annotations

import asyncio
from importlib.metadata import version
from typing import Any

import pytest
from pulumi.output import UNKNOWN
from pulumi.runtime import rpc

from halab.components import sdk

#: Taken at collection, before a test's program can replace it.
STOCK = rpc.transfer_properties


class Owner:
    pass


def run(coroutine: Any) -> Any:
    """Unlike asyncio.run, this keeps the thread's event loop for other tests."""
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        return runner.run(coroutine)


def test_the_shortcuts_are_for_the_pinned_sdk() -> None:
    assert version("pulumi") == sdk.VERSION


@pytest.mark.parametrize("early", [False, True], ids=["read after it resolves", "read before"])
@pytest.mark.parametrize(
    "outcome", [("text", True, True, {"other"}), (None, False, False, None), ([UNKNOWN], True, False, None)]
)
def test_an_output_has_the_same_value_secrecy_and_dependencies(outcome: tuple[Any, ...], early: bool) -> None:
    owner = Owner()

    async def read(transfer: Any) -> list[object]:
        (resolve,) = transfer(owner, dict.fromkeys(["urn", "id", "stdout"]), True).values()
        output = owner.stdout
        parts = asyncio.gather(output.future(), output.is_known(), output.is_secret(), output.resources())
        if early:
            await asyncio.sleep(0)
        resolve(*outcome, None)
        return await parts

    assert run(read(sdk._properties)) == run(read(STOCK))


def test_an_output_of_a_failed_resource_raises_its_error() -> None:
    async def read(owner: Any) -> None:
        sdk._properties(owner, ["stdout"], True)["stdout"](None, False, False, None, OSError("failed"))
        await owner.stdout.future()

    with pytest.raises(OSError, match="failed"):
        run(read(Owner()))


def test_a_child_has_the_same_urn() -> None:
    async def urn(create: Any) -> str:
        return await create("child", "a:b:C", "urn:pulumi:stack::halab::a:b:A$a:b:B::parent").future()

    assert run(urn(sdk._urn)) == run(urn(sdk._any_urn))
