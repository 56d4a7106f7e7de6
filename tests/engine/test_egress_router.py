"""The egress router without a cloud."""

from pathlib import Path

from tests.engine import egress_router
from tests.engine.private_libvirt import needs_libvirt

pytestmark = needs_libvirt


def test_it_reaches_servers_and_names_but_not_the_hosts_loopback_and_leaves_nothing(state: Path) -> None:
    assert egress_router.on_an_isolated_host(state) == egress_router.EXPECTED
