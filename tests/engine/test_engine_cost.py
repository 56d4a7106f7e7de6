"""The memory of an unchanged up. The benchmark `previews` has its processor time."""

from pathlib import Path

from tests.engine.support.unchanged_up import unchanged_up


def test_an_unchanged_up_of_200_resources_stays_within_its_memory(tmp_path: Path) -> None:
    assert unchanged_up(tmp_path / "lab").mib < 300
