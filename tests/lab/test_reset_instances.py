"""`halab reset` on `instances`. The benchmark `reset` has twenty rounds."""

import pytest

from halab import Cloud
from tests.lab.cli import LIMIT
from tests.lab.instances import INSTANCES
from tests.lab.support.resets import assert_resets_to_both_baselines

pytestmark = [pytest.mark.long("tenants"), pytest.mark.timeout(2 * LIMIT), INSTANCES]


def test_after_its_tenants_work_a_reset_makes_the_cloud_equal_its_baseline(cloud: Cloud) -> None:
    assert_resets_to_both_baselines(cloud)
