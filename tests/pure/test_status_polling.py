"""How often halab polls a cloud whose services are starting."""

import pytest

from halab.status import NodeAnswer
from halab.status.command import patience, pause

ANSWERED, SILENT = NodeAnswer("running", {"up": "7"}), NodeAnswer("running", problem="no answer in time")


@pytest.mark.parametrize(("took", "seconds"), [(0.1, 0.5), (1.0, 2.0), (12.0, 24.0), (25.0, 30.0)])
def test_a_slow_node_gets_a_longer_rest_between_two_polls(took: float, seconds: float) -> None:
    assert pause(took, [ANSWERED, ANSWERED]) == seconds


def test_a_node_that_is_still_booting_is_polled_again_soon() -> None:
    assert pause(25.0, [ANSWERED, SILENT]) == 2.0


@pytest.mark.parametrize(("took", "seconds"), [(0.5, 600), (10.0, 1500), (24.0, 2400)])
def test_slow_nodes_are_awaited_longer_but_no_longer_than_a_unit_may_take_to_start(took: float, seconds: float) -> None:
    assert patience(600, took, [ANSWERED, ANSWERED]) == seconds


def test_a_node_that_does_not_answer_does_not_extend_the_wait() -> None:
    assert patience(600, 25.0, [ANSWERED, SILENT]) == 600
