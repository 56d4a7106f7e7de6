"""`fault run` after an edit of a used cloud's stack file."""

import pytest
import yaml

from halab import Cloud
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh

pytestmark = [
    pytest.mark.long("changes"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


def test_fault_run_builds_the_golden_cloud_of_the_edited_file_and_keeps_the_hypervisor(cloud: Cloud) -> None:
    stack = cli(cloud)
    sh(cloud, "controller-1", "touch /root/edited")
    tree = yaml.safe_load(stack.workspace.file.read_text())
    tree["config"]["halab:stack"]["timers"] = {"haproxy_check": 4}
    stack.workspace.file.write_text(yaml.safe_dump(tree, sort_keys=False))
    assert stack.json("up", "--no-fence-proof", "--overcommit")["golden"]["kept"] is None
    edited, holder = sh(cloud, "controller-1", "grep -w inter /etc/haproxy/haproxy.cfg"), stack.hypervisor.holder()
    print(said := stack.run("fault", "run", "api-kill"))
    assert "no golden snapshot matches" in said
    assert sh(cloud, "controller-1", "ls /root") == ""
    assert sh(cloud, "controller-1", "grep -w inter /etc/haproxy/haproxy.cfg") == edited
    assert stack.hypervisor.holder().pid == holder.pid
    assert stack.json("snapshot", "show", "golden")["checksums"] == "ok"
