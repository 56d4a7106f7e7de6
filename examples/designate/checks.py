"""What `halab verify` checks of designate."""

import secrets

from halab.extension.checks import Context, Finding, User, until

from . import SERVICE

_ADDRESS = "192.0.2.7"


async def records(context: Context) -> list[Finding]:
    """Every name server answers with a record that designate has accepted."""
    user = User(context)
    zone_name = f"verify-{secrets.token_hex(4)}.example.org."
    zone = await user.request_json(SERVICE, "POST", "/v2/zones", {"name": zone_name, "email": "halab@example.org"})
    path = f"/v2/zones/{zone['id']}"
    user.delete_later(SERVICE, path)
    try:
        record = {"name": f"www.{zone_name}", "type": "A", "records": [_ADDRESS]}
        made = await user.request_json(SERVICE, "POST", f"{path}/recordsets", record)

        async def is_active() -> bool:
            found = await user.request_json(SERVICE, "GET", f"{path}/recordsets/{made['id']}")
            return bool(found["status"] == "ACTIVE")

        await until(is_active, "the record to be ACTIVE", 120)
        answers = {}
        for node in context.topology.running(SERVICE):
            output = await context.run(node.name, f"dig +short @{node.ip} {record['name']} A")
            answers[node.name] = output.strip()
    finally:
        left = await user.cleanup()
    evidence = ", ".join(f"{node}: {answer or 'nothing'}" for node, answer in answers.items())
    return [
        Finding("designate: every name server has a new record", set(answers.values()) == {_ADDRESS}, evidence),
        Finding("designate: the test zone is removed", not left, "; ".join(left) or zone_name),
    ]


CHECKS = [records]
