"""A running cloud changes its timer profile node by node."""

from __future__ import annotations

import pytest
import yaml

from halab import Cloud
from halab.components.variant.timers import PROFILES, Profile
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh

pytestmark = [pytest.mark.long("changes"), pytest.mark.timeout(LIMIT)]
STACKS = [
    pytest.param(name, marks=own_cloud(name, fence_proof=False, golden=False)) for name in ("collapsed", "keepalived")
]
SUSPECT = "mysql -N -B -e 'SELECT @@wsrep_provider_evs_suspect_timeout'"
RAFT = "rabbitmqctl --quiet eval 'application:get_env(aten, poll_interval, 0).'"
DEFAULT_POLL = 5000


@pytest.mark.parametrize("stack", STACKS)
def test_a_running_cloud_takes_another_profile_and_no_node_is_fenced(cloud: Cloud, stack: str) -> None:
    file = cli(cloud).folder / "p" / "stacks" / f"Pulumi.{stack}.yaml"
    tree, before = yaml.safe_load(file.read_text()), cli(cloud).containers()
    members = [node.name for node in cloud.nodes if node.name.startswith("controller-")]
    for profile in (Profile.PATIENT, Profile.FAST):
        tree["config"]["halab:stack"]["timers"] = {"profile": profile.value}
        file.write_text(yaml.safe_dump(tree, sort_keys=False))
        cli(cloud).run("up", "--no-fence-proof", "--no-golden", "--overcommit")
        timing = PROFILES[profile]
        assert {float(sh(cloud, node, SUSPECT)) for node in members} == {timing.galera_suspect}
        assert {int(sh(cloud, node, RAFT)) for node in members} == {timing.raft_poll or DEFAULT_POLL}
        assert cli(cloud).containers() == before
