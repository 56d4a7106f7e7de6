"""The transactions that leave each of neutron's networks one logical switch, under the network's id."""

from __future__ import annotations

from typing import Any

from halab.components.services.ovn.files.switch_ids import joining, misnamed

NETWORK = "90698404-937d-48d7-bd23-153d4a663f65"


def switch(uuid: str, ports: list[Any], name: str = f"neutron-{NETWORK}") -> dict[str, Any]:
    return {
        "_uuid": ["uuid", uuid],
        "_version": [],
        "name": name,
        "ports": ports,
        "other_config": ["map", [["of", uuid]]],
    }


OLD = switch("old", ["set", [["uuid", "a"], ["uuid", "b"]]])
NEW = switch(NETWORK, ["uuid", "c"])


def test_a_switch_with_its_network_s_id_and_one_that_is_not_neutron_s_are_left_alone() -> None:
    assert misnamed([NEW, switch("mine", ["set", []], "neutron-lab")]) == {}
    assert misnamed([OLD, NEW]) == {NETWORK: [OLD, NEW]}


def test_an_old_switch_is_replaced_in_one_transaction_unless_its_ports_have_changed() -> None:
    wait, insert, delete = joining(NETWORK, [OLD])
    assert (wait["op"], wait["rows"]) == ("wait", [{"ports": OLD["ports"]}])
    assert (insert["uuid"], insert["row"]) == (NETWORK, {key: OLD[key] for key in ("name", "ports", "other_config")})
    assert (delete["op"], delete["where"]) == ("delete", [["_uuid", "==", OLD["_uuid"]]])


def test_twins_become_one_switch_with_the_ports_of_both_and_the_newer_one_s_settings() -> None:
    _, _, update, delete = joining(NETWORK, [OLD, NEW])
    assert update["row"]["ports"] == ["set", [["uuid", port] for port in "abc"]]
    assert update["row"]["other_config"] == NEW["other_config"]
    assert [operation["where"][0][2] for operation in (update, delete)] == [NEW["_uuid"], OLD["_uuid"]]
