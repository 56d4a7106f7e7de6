"""A cloud that runs instances, and loses a compute."""

import pytest

from tests.lab.cloud import LIMIT, described, shipped


@pytest.mark.timeout(2 * LIMIT)
def test_an_instance_answers_on_the_other_compute_after_its_own_was_switched_off() -> None:
    with described("instances", shipped("instances")) as cloud:
        assert cloud.json("up", "--no-fence-proof", "--no-golden", "--overcommit")["checks"]
        assert "needs VMs" in cloud.run("fault", "run", "storage-cut", code=2)
        result = cloud.json("fault", "run", "compute-off", "--no-restore", "--limit", "600")
        assert list(result["fenced"]) == result["victims"]
        assert result["probes"]["instance"]["outage"] > 0
        assert result["lost"] == 0
        cloud.down()
