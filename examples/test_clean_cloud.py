"""Each of these tests begins with a clean cloud. Run it as root: pytest test_clean_cloud.py"""

import pytest

from halab import Cloud

pytestmark = pytest.mark.halab("compact", reset=True)


def test_a_server_boots(cloud: Cloud) -> None:
    server = cloud.openstack().create_server("web", image="tiny", flavor="tiny", network="private", wait=True)
    assert server.status == "ACTIVE"


def test_that_server_is_gone(cloud: Cloud) -> None:
    assert cloud.openstack().list_servers(all_projects=True) == []
