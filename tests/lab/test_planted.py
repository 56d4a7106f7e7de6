"""`fault explore` finds a misconfiguration of which it knows nothing. The benchmarks `planted-*` have more."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.lab.cloud import described
from tests.lab.support.planted import FLUSH, HOUR, first_finding, replayed, stack_with

pytestmark = [pytest.mark.long("explore"), pytest.mark.timeout(HOUR)]


def test_a_planted_setting_is_named_and_the_written_test_fails_with_it() -> None:
    with described("planted", stack_with(FLUSH, 0)) as made:
        lab = replace(made, settings={"COLUMNS": "400"})
        lab.run("up", "--no-fence-proof", "--overcommit")
        finding = first_finding(lab, "40m")
        assert (finding["settings"], finding["failed_controls"]) == ({f"settings.{FLUSH}": 0}, 0)
        lab.run("down")
        failed, _ = replayed(lab, finding, 1)
        assert failed == 1
