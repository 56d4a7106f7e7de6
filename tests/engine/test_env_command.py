"""OpenStack's own client, by ./halab env, and APIs that are in a stack's network only."""

from __future__ import annotations

import base64
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.backend.hypervisor.namespaces import in_network
from halab.components.model.topology import derive
from halab.components.services import keystone, openstack
from halab.components.variant import load
from halab.host import names
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from tests.engine.private_libvirt import needs_libvirt
from tests.learned import hand_on

ROOT = Path(__file__).parents[2]
APIS = Path(__file__).with_name("addressed_apis.py")
pytestmark = needs_libvirt


@pytest.fixture
def cloud(state: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Workspace]:
    """The default stack, of which there are the hypervisor, the keys, keystone and glance."""
    monkeypatch.setenv("HALAB_STATE", str(state))
    found = Workspace(ROOT, derive(load(ROOT, "collapsed")), state)
    topology, hypervisor, keys = found.topology, Hypervisor("collapsed", state, kvm=False), Keys.create("collapsed")
    hand_on(state)
    try:
        hypervisor.start()
        found.note(hypervisor="embedded")
        pem = state / "endpoint.pem"
        pem.write_bytes(base64.b64decode(keys.secrets.endpoint_pem([f"*.{topology.domain}"], topology.certified)))
        places = [
            openstack.address(topology, api).removeprefix("https://") for api in (openstack.KEYSTONE, openstack.GLANCE)
        ]
        catalog = json.dumps(json.loads(keystone.catalog(topology))["endpoints"])
        command = [*in_network(hypervisor.holder()), sys.executable, "-P", str(APIS), catalog, str(pem), *places]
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


def test_a_plain_https_client_resolves_and_trusts_the_public_endpoint_also_when_nested(cloud: Workspace) -> None:
    hosts = Path("/etc/hosts").read_bytes()
    fetch = 'import os, urllib.request as r; print(r.urlopen(os.environ["OS_AUTH_URL"]).url, os.environ["OS_USERNAME"])'
    done = said(f"./halab env -- ./halab env -- {sys.executable} -c '{fetch}'")
    assert done.stdout == "https://keystone.collapsed.halab:5000/v3 admin\n", done.stderr
    assert Path("/etc/hosts").read_bytes() == hosts


def test_where_mounts_are_forbidden_a_command_gets_the_admin_endpoints_and_a_note(cloud: Workspace) -> None:
    cloud.note(hypervisor="qemu:///system")
    done = said("setpriv --bounding-set -sys_admin --inh-caps -sys_admin ./halab env -- printenv OS_INTERFACE")
    assert done.stdout == "admin\n", done.stderr
    assert "do not resolve" in done.stderr


def test_a_user_without_root_gets_the_names_and_stays_that_user() -> None:
    use = "add('192.0.2.9 a.halab\\n', Path('/tmp')); os.system('getent -s files hosts a.halab; id -u')"
    command = [os.path.realpath(sys.executable), "-c", f"{Path(names.__file__).read_text()}\n{use}"]
    done = subprocess.run(command, user=4321, group=4321, cwd="/", capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["192.0.2.9", "a.halab", "4321"]


def test_the_ssh_config_applies_to_the_nodes_and_to_no_other_host(cloud: Workspace, tmp_path: Path) -> None:
    said(f"./halab env --format ssh-config >{tmp_path}/config").check_returncode()
    node, other = (said(f"ssh -G -F {tmp_path}/config {name}").stdout for name in ("gateway-1.collapsed", "other"))
    assert f"hostname {cloud.topology.node('gateway-1').ip}\n" in node
    assert "stricthostkeychecking true" in node
    assert ("proxycommand" in node, "proxycommand" in other) == (True, False)


def test_open_serves_the_apis_on_loopback_under_their_local_names_only(cloud: Workspace) -> None:
    with subprocess.Popen([ROOT / "halab", "open"], stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            port = int(process.stdout.readline().rpartition(":")[2].strip("/\n"))

            def ask(host: str, body: bytes | None = None) -> tuple[int, str]:
                with closing(HTTPConnection("127.0.0.1", port)) as client:
                    client.request("POST" if body else "GET", "/v3/auth/tokens", body, {"Host": host})
                    return (answer := client.getresponse()).status, answer.read().decode()

            user = {"password": Keys.of(cloud).secrets.value(keystone.ADMIN)}
            login = json.dumps({"auth": {"identity": {"password": {"user": user}}}}).encode()
            status, token = ask("keystone.localhost:81", login)
            assert (status, '"http://glance.localhost:81' in token, "https://" in token) == (201, True, False)
            assert ask("keystone.example")[0] == 404
            assert ask("placement.localhost")[0] == 502
            assert said(f"ss -Hltn sport = {port}").stdout.split()[3] == f"127.0.0.1:{port}"
            for line, why in ((f"open --port {port}", "already in use"), ("env -- ./halab open", "an ordinary shell")):
                done = said(f"./halab {line}")
                assert (done.returncode, why in done.stderr) == (2, True), done.stderr
        finally:
            process.terminate()
    assert process.returncode == 0
