"""The software under test is stock, and a node's journal survives its fencing."""

from __future__ import annotations

import json
import tarfile
from pathlib import Path

import pytest

from halab import Cloud
from halab.components.services.openstack import KEYSTONE
from tests.lab.cli import cli
from tests.lab.cloud import sh

NODE = "controller-3"
DEBIAN, PIP = "/usr/lib/python3/dist-packages", "/usr/local/lib/python3.13/dist-packages"
POLICY = "/etc/keystone/policy.d/99_incident.yaml"
#: On the node: the status of a request directly after each change of the policy. The glance account may list regions.
POLICY_CHANGES = """python3 - <<'END'
import json, os, time, urllib.error, urllib.request as http
secrets = dict(line.rstrip("\\n").split("=", 1) for line in open("/etc/halab/secrets.env"))
user = {{"name": "glance", "domain": {{"id": "default"}}, "password": secrets["GLANCE_USER"]}}
body = json.dumps({{"auth": {{"identity": {{"methods": ["password"], "password": {{"user": user}}}}}}}}).encode()
login = http.urlopen(http.Request("{url}/auth/tokens", body, {{"Content-Type": "application/json"}}))
request = http.Request("{url}/regions", headers={{"X-Auth-Token": login.headers["X-Subject-Token"]}})
for rule in "!@!@":
    with open("{policy}", "w") as file:
        json.dump({{"identity:list_regions": rule}}, file)
    try:
        print(http.urlopen(request).status)
    except urllib.error.HTTPError as error:
        print(error.status)
END"""


def backend(cloud: Cloud) -> str:
    return f"http://{cloud.topology.node(NODE).ip}:{KEYSTONE.port}/v3"


def version_after_restart(cloud: Cloud) -> str:
    answer = sh(cloud, NODE, f"systemctl restart {KEYSTONE.unit} && curl -sSf {backend(cloud)}")
    return str(json.loads(answer)["version"]["id"])


def logs_have_the_previous_boot(cloud: Cloud, node: str, folder: Path) -> None:
    """For a node that has just been fenced: `logs` and its bundle hold the end of the boot that was cut off."""
    last = sh(cloud, node, "journalctl --quiet --boot=-1 --lines=1")
    assert last, f"{node} has no journal of its previous boot"
    assert last not in sh(cloud, node, "journalctl --quiet --boot")
    # The time, the node and the program; the rest of a line may be masked.
    start = last.partition(": ")[0]
    cli(cloud).run("logs", "--bundle", str(folder / "fenced.tgz"))
    with tarfile.open(folder / "fenced.tgz") as bundle:
        (member,) = (member for member in bundle if member.name.endswith(f"/nodes/{node}.log"))
        content = bundle.extractfile(member)
        assert content is not None
        bundled = content.read().decode()
    for text in (cli(cloud).run("logs", node), bundled):
        assert start in text.partition("===== journalctl --boot=-1")[2].partition("===== journalctl --boot ")[0]


class TestStock:
    @pytest.mark.thorough
    def test_a_keystone_where_pip_puts_it_is_the_one_that_runs(self, cloud: Cloud) -> None:
        try:
            sh(cloud, NODE, f"mkdir -p {PIP} && cp -a {DEBIAN}/keystone {PIP}/")
            sh(cloud, NODE, f"sed -i 's/v3\\.[0-9]*/v3.99/' {PIP}/keystone/version.py {PIP}/keystone/api/discovery.py")
            patched = version_after_restart(cloud)
        finally:
            sh(cloud, NODE, f"rm -rf {PIP}/keystone")
            stock = version_after_restart(cloud)
        assert patched == "v3.99" != stock

    @pytest.mark.thorough
    def test_a_running_api_has_no_patch_so_each_change_of_its_policy_holds_at_once(self, cloud: Cloud) -> None:
        try:
            statuses = sh(cloud, NODE, POLICY_CHANGES.format(url=backend(cloud), policy=POLICY))
        finally:
            sh(cloud, NODE, f"rm -f {POLICY}")
        assert statuses.split() == ["403", "200", "403", "200"]
        loaded = "import sys, keystone.server.wsgi; print(*(name for name in sys.modules if 'halab' in name))"
        assert sh(cloud, NODE, f'python3 -c "{loaded}"').split() == ["halab_start", "halab_start.prepared"]
