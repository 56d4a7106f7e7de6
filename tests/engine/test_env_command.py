"""OpenStack's own client, by ./halab env, and APIs that are in a stack's network only."""

from __future__ import annotations

import base64
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.components.services import keystone, openstack
from halab.components.topology import derive
from halab.components.variant import load
from halab.embedded.hypervisor import Hypervisor
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from tests.engine.private_libvirt import needs_libvirt

ROOT = Path(__file__).parents[2]
APIS = Path(__file__).with_name("addressed_apis.py")
pytestmark = needs_libvirt


@pytest.fixture
def cloud(state: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Workspace]:
    """The default stack, of which there are the hypervisor, the keys, keystone and glance."""
    monkeypatch.setenv("HALAB_STATE", str(state))
    found = Workspace(ROOT, derive(load(ROOT, "collapsed")), state)
    topology, hypervisor, keys = found.topology, Hypervisor("collapsed", state, kvm=False), Keys.create("collapsed")
    try:
        hypervisor.start()
        found.note(hypervisor="embedded")
        pem = state / "endpoint.pem"
        pem.write_bytes(base64.b64decode(keys.secrets.endpoint_pem([f"*.{topology.domain}"], topology.certified)))
        places = [
            openstack.address(topology, api).removeprefix("https://") for api in (openstack.KEYSTONE, openstack.GLANCE)
        ]
        catalog = json.dumps(json.loads(keystone.catalog(topology))["endpoints"])
        command = [*hypervisor.inside(), sys.executable, "-P", str(APIS), catalog, str(pem), *places]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as apis:
            assert apis.stdin is not None
            assert apis.stdout is not None
            print(keys.secrets.value(keystone.ADMIN), file=apis.stdin, flush=True)
            assert apis.stdout.readline() == "ready\n"
            yield found
            apis.communicate()
    finally:
        assert hypervisor.remove() == []


def said(script: str) -> subprocess.CompletedProcess[str]:
    """By a user's shell that has another cloud's variables set, and a proxy that knows no way to this one."""
    elsewhere = {"OS_AUTH_URL": "http://127.0.0.1:9", "OS_USERNAME": "nobody", "https_proxy": "http://127.0.0.1:9"}
    return subprocess.run(
        ["bash", "-euc", script], cwd=ROOT, env={**os.environ, **elsewhere}, capture_output=True, text=True, timeout=100
    )


def test_openstack_talks_to_the_cloud_in_one_step_and_after_an_eval(cloud: Workspace) -> None:
    images = "openstack image list -f value -c Name"
    for script in (f"./halab env -- {images}", f'eval "$(./halab env)"; {images}'):
        done = said(script)
        assert (done.returncode, done.stdout) == (0, "tiny\n"), done.stderr
    assert "./halab env --stack collapsed -- bash" in done.stderr
    done = said("./halab env -- bash -c 'exit 7'")
    assert done.returncode == 7, done.stderr
