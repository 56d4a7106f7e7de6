"""`halab new --services instances` on the other architectures. The example `instances` is `collapsed` with them."""

import pytest

from halab.components.variant import Variant
from tests.lab.cli import LIMIT
from tests.lab.cloud import described, shipped

pytestmark = [pytest.mark.long("architectures"), pytest.mark.timeout(2 * LIMIT)]
BOOTS = "nova: an instance boots and answers through its floating IP"


@pytest.mark.parametrize("variant", [variant for variant in Variant if variant is not Variant.COLLAPSED])
def test_an_instance_answers_on_the_architecture(variant: Variant) -> None:
    with described("mine", shipped("collapsed")) as lab:
        stacks = lab.folder / "p/stacks"
        (stacks / "Pulumi.mine.yaml").unlink()
        (stacks / f"Pulumi.{variant}.yaml").write_text(shipped(variant))
        lab.run("new", "mine", "--variant", variant, "--services", "instances", "--set", "hypervisor.domain_type=lxc")
        report = lab.json("up", "--no-fence-proof", "--no-golden", "--overcommit")
        assert {check["check"]: check["ok"] for check in report["checks"]}[BOOTS]
        lab.down()
