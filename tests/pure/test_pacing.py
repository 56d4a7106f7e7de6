"""Only slow nodes extend a wait for the cloud's health."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from halab.status.model import Reason
from halab.status.polling import pacing


@pytest.mark.parametrize(("reason", "is_extended"), [(Reason.SPLIT, False), (Reason.QUEUE, True)])
def test_the_wait_for_a_split_broker_s_message_does_not_pass_for_a_slow_host(reason: Reason, is_extended: bool) -> None:
    async def ask() -> object:
        await asyncio.sleep(0.05)
        report = SimpleNamespace(causes=[SimpleNamespace(reason=reason)], troubles=())
        return {"controller-1": SimpleNamespace(seconds=0.001, problem="")}, report

    async def first_round() -> pacing.Round:
        return await anext(pacing.rounds(ask, timeout=1))

    assert (asyncio.run(first_round()).timeout > 1) is is_extended
