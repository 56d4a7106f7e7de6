"""Heat has an engine on every node, and a stack is created, receives a signal, and is deleted."""

from __future__ import annotations

import json
import secrets as random
from typing import Any
from urllib.parse import urlsplit

from halab.components.model.topology import Topology
from halab.components.services.heat import HEAT, SERVICE
from halab.components.variant import Service
from halab.verify.client import Refused, User, admin, until
from halab.verify.context import Context
from halab.verify.report import Finding, all_of

#: Seconds to wait for each operation on a stack.
_TASK = 900.0


async def engines(context: Context) -> list[Finding]:
    """Every node that runs heat has a live engine."""
    nodes = context.topology.running(SERVICE)
    if not nodes:
        return []
    user, project = await admin(context)
    services = await user.list_all(HEAT, f"/{project}/services")
    up = {service["host"] for service in services if service["status"] == "up"}
    problems = [f"{node.name}: no engine is up" for node in nodes if node.name not in up]
    return [all_of("heat: an engine on every node", problems, f"up on {', '.join(sorted(up))}")]


def template(topology: Topology) -> dict[str, Any]:
    """The template of a stack that waits for an unauthenticated signal to its output `url`, and outputs the data sent.

    This exercises heat-api-cfn and the users of heat's own domain.
    """
    resources: dict[str, Any] = {
        "signal": {"type": "OS::Heat::WaitConditionHandle", "properties": {"signal_transport": "CFN_SIGNAL"}},
        "heard": {
            "type": "OS::Heat::WaitCondition",
            "properties": {"handle": {"get_resource": "signal"}, "timeout": int(_TASK)},
        },
    }
    if topology.running(Service.NEUTRON):
        resources["network"] = {"type": "OS::Neutron::Net"}
    return {
        "heat_template_version": "2021-04-16",
        "resources": resources,
        "outputs": {
            "url": {"value": {"get_attr": ["signal", "signal"]}},
            "heard": {"value": {"get_attr": ["heard", "data"]}},
        },
    }


async def _heard(user: User, path: str, word: str) -> str:
    """Send a word to the stack's URL, and return the stack's output."""

    async def outputs() -> dict[str, Any]:
        found = (await user.request_json(HEAT, "GET", path))["stack"]
        if found["stack_status"] == "CREATE_FAILED":
            raise Refused(f"the stack failed: {found['stack_status_reason']}")
        return {
            "status": found["stack_status"],
            **{output["output_key"]: output.get("output_value") for output in found.get("outputs", ())},
        }

    async def signal_url() -> str:
        return str((await outputs())["url"] or "")

    url = urlsplit(json.loads(await until(signal_url, "the stack's signal URL", _TASK))["alarm_url"])
    vip = str(user.context.topology.vip(SERVICE).ip)
    answer = await user.context.http(
        "PUT",
        vip,
        url.port or HEAT.port,
        f"{url.path}?{url.query}",
        body={"status": "SUCCESS", "id": "verify", "data": word},
        headers={"Host": url.netloc},
        tls_name=url.hostname,
    )
    if answer.status != 200:
        raise Refused(f"heat-api-cfn answered {answer.status} to a signal: {answer.body[:200].decode()}")

    async def complete() -> str:
        found = await outputs()
        return str(found["heard"]) if found["status"] == "CREATE_COMPLETE" else ""

    return await until(complete, "the stack to be complete", _TASK)


async def stack(context: Context) -> list[Finding]:
    """A stack is created, receives a signal, and is deleted."""
    if not context.topology.running(SERVICE):
        return []
    user, project = await admin(context)
    name = f"verify-{random.token_hex(4)}"
    word = random.token_hex(8)
    check = "heat: a stack is created and receives a signal"
    wanted = {"stack_name": name, "template": template(context.topology), "timeout_mins": int(_TASK) // 60}
    made = (await user.request_json(HEAT, "POST", f"/{project}/stacks", wanted))["stack"]
    path = f"/{project}/stacks/{name}/{made['id']}"
    try:
        heard = await _heard(user, path, word)
        found = Finding(check, word in heard, f"{name}: the signal was {word}; the stack's output is {heard}")
    except Refused as error:
        found = Finding(check, False, str(error))
    finally:
        await user.request(HEAT, "DELETE", path)

    async def gone() -> bool:
        return bool((await user.request_json(HEAT, "GET", path))["stack"]["stack_status"] == "DELETE_COMPLETE")

    try:
        await until(gone, "the stack to be deleted", _TASK)
    except Refused as error:
        return [found, Finding("heat: a stack is deleted", False, str(error))]
    return [found, Finding("heat: a stack is deleted", True, name)]


SUBJECT = "orchestration"
CHECKS = (engines, stack)
