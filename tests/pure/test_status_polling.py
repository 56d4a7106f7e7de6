"""How often halab polls a cloud whose services are starting."""

import pytest

from halab.status import NodeAnswer
from halab.status.command import pause

ANSWERED, SILENT = NodeAnswer("running", {"up": "7"}), NodeAnswer("running", problem="no answer in time")


@pytest.mark.parametrize(("took", "seconds"), [(0.1, 0.5), (1.0, 2.0), (12.0, 24.0), (25.0, 30.0)])
def test_a_slow_node_gets_a_longer_rest_between_two_polls(took: float, seconds: float) -> None:
    assert pause(took, [ANSWERED, ANSWERED]) == seconds


def test_a_node_that_is_still_booting_is_polled_again_soon() -> None:
    assert pause(25.0, [ANSWERED, SILENT]) == 2.0
