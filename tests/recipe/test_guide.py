"""The OpenStack Security Guide's checks, on configuration files like a node's."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from halab.verify.checks import guide
from halab.verify.context import script

_CONFIG = """[DEFAULT]
insecure_debug = false
admin_token = hidden
public_endpoint = http://cloud:5000/?x=y
# auth_strategy = noauth
[database]
connection = mysql://user:hidden@database
[token]
provider = fernet
"""


def test_settings_are_told_and_secrets_are_not(tmp_path: Path) -> None:
    (tmp_path / "keystone").mkdir()
    (tmp_path / "keystone" / "keystone.conf").write_text(_CONFIG)
    look = script(guide.LOOK, ETC=str(tmp_path), USERS="keystone nova")
    done = subprocess.run(["bash", "-eu"], input=look, capture_output=True, text=True, check=True)
    lines = done.stdout.splitlines()
    assert len([line for line in lines if line.startswith("owned ")]) == 2
    told = [line.split(maxsplit=2)[2] for line in lines if line.startswith("set ")]
    assert told == [
        "DEFAULT insecure_debug false",
        "DEFAULT admin_token there",
        "DEFAULT public_endpoint http://cloud:5000/?x=y",
        "token provider fernet",
    ]


@pytest.mark.parametrize(
    ("line", "wrong"),
    [
        ("owned /etc/keystone/keystone.conf root keystone 640", False),
        ("owned /etc/keystone/logging.conf root root 644", False),
        ("owned /etc/keystone keystone keystone 755", True),
        ("owned /etc/keystone/keystone.conf nova keystone 640", True),
        ("owned /etc/keystone root root 750", False),
        ("set /etc/keystone/keystone.conf token provider fernet", False),
        ("set /etc/keystone/keystone.conf token provider uuid", True),
        ("set /etc/keystone/keystone.conf DEFAULT admin_token there", True),
        ("set /etc/nova/nova.conf glance endpoint_override https://glance:9292", False),
        ("set /etc/nova/nova.conf glance endpoint_override http://glance:9292", True),
        ("set /etc/glance/glance-api.conf DEFAULT worker_self_reference_url http://10.1.0.5:9292", False),
        ("set /etc/glance/glance-swift.conf ref1 auth_address http://localhost:5000/v2.0", False),
    ],
)
def test_the_guide_objects_to_what_others_reach_and_to_what_goes_without_tls(line: str, wrong: bool) -> None:
    assert bool(guide.objection(line)) is wrong
