"""The faults that leave one member of the default cloud half dead. They mostly wait, beside the part's other files."""

from __future__ import annotations

import pytest

from halab import Cloud
from tests.lab.catalog import OF_MEMBERS, survives_and_is_noticed
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud

pytestmark = [
    pytest.mark.long("faults"),
    pytest.mark.early(0),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


@pytest.mark.parametrize("name", OF_MEMBERS)
def test_the_catalog_s_fault_is_survived(cloud: Cloud, name: str) -> None:
    survives_and_is_noticed(cloud, name)
