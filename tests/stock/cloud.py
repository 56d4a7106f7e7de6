"""What the cloud of Pulumi.small.yaml must do on the stock host, with either kind of node."""

from __future__ import annotations

import json
from typing import Any

from tests.stock.user import User


def halab(user: User, command: str) -> Any:
    return json.loads(user.run(f"./halab {command} --stack {user.stack} --json"))


def verified_up(user: User, domain_type: str, options: str = "") -> Any:
    """It also makes the fence proof."""
    built = halab(user, f"up {options}")
    assert built["checks"]
    assert all(check["ok"] for check in built["checks"])
    assert list(built["fence_proof"]) == ["compute-1"]
    assert halab(user, "status")["domain_type"] == domain_type
    return built


def assert_outlives_a_reboot_of_the_host(user: User) -> None:
    controller = f"./halab ssh --stack {user.stack} controller-1 --"
    user.run(f"{controller} \"mysql -e 'CREATE DATABASE before_reboot'; sync\"")
    assert "Waiting for process" not in user.host.shut_down()
    user.host.power_on()
    assert halab(user, "up --no-golden")["checks"]
    assert "before_reboot" in user.run(f"{controller} \"mysql -e 'SHOW DATABASES'\"")
