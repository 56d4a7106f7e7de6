"""`status` on faults that only a user's request meets, on units that fail by their own error, and on client files."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.host.waiting import wait_for
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh, undone
from tests.lab.incidents.health import changed, follow, members, status
from tests.lab.incidents.keystone import Client, connected, outdate_steps

pytestmark = [
    pytest.mark.long("faults"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]
FIRST, SECOND, THIRD = CONTROLLERS = ("controller-1", "controller-2", "controller-3")
UP = ("up", "--overcommit", "--no-golden", "--no-fence-proof")


def status_once(cloud: Cloud, reason: str) -> Any:
    """The first report with this reason."""
    reports = []

    def has_reason() -> bool:
        reports.append(status(cloud))
        return bool(reports[-1]["reason"] == reason)

    assert wait_for(has_reason, 90), reports[-1]["troubles"]
    return reports[-1]


def repair(cloud: Cloud, report: Any) -> None:
    """Follows the advice, without the fence test that this cloud has never had."""
    assert report["next"].startswith("./halab up --repair")
    cli(cloud).run(*UP, "--repair")


def endpoints(client: Client, kind: str, interface: str = "") -> list[Any]:
    (service,) = client.listed("service", f"type={kind}")
    every = client.listed("endpoint", f"service_id={service['id']}")
    return [endpoint for endpoint in every if interface in ("", endpoint["interface"])]


@contextmanager
def edited(cloud: Cloud, file: str, edit: str, unit: str) -> Iterator[None]:
    """The second controller's unit runs with a file that sed has edited."""
    damage = f"cp -a {file} /run/original && sed -i '{edit}' {file} && systemctl restart {unit}"
    with changed(cloud, SECOND, damage, f"cp -a /run/original {file} && systemctl restart {unit}"):
        yield


def test_h1_endpoints_with_the_wrong_scheme_fail_status_and_verify_until_the_advice_is_followed(cloud: Cloud) -> None:
    with connected(cloud) as (client, _):
        for endpoint in endpoints(client, "image"):
            client.patch("endpoint", endpoint["id"], url=endpoint["url"].replace("https:", "http:"))
    report = status_once(cloud, "endpoint_wrong")
    assert report["health"] == "failed"
    assert f"image endpoint http://{cloud.topology.endpoint_host(Service.GLANCE)}:9292 fails" in report["troubles"][0]
    assert "image endpoint http://" in cli(cloud).run("verify", "--only", "health", code=1)
    repair(cloud, report)
    assert status(cloud)["well"]


def test_h1_an_endpoint_is_judged_by_whether_a_client_can_use_it(cloud: Cloud) -> None:
    with connected(cloud) as (client, _):
        for kind, interface, old, new, reason in (
            ("placement", "public", ":8778", ":8779", "endpoint_wrong"),
            ("image", "admin", ":9292", ":9292/images", "endpoint_wrong"),
            ("image", "public", "://", "://old-", "endpoint_wrong"),
            ("identity", "public", ":5000", ":5000/v3", None),
            ("image", "internal", ":9292", ":9292/", None),
        ):
            (endpoint,) = endpoints(client, kind, interface)
            client.patch("endpoint", endpoint["id"], url=endpoint["url"].replace(old, new))
            try:
                assert status(cloud)["reason"] == reason
            finally:
                client.patch("endpoint", endpoint["id"], url=endpoint["url"])
        client.patch("endpoint", endpoint["id"], enabled=False)
        try:
            assert status(cloud)["troubles"] == ["glance: the catalog has no enabled internal image endpoint"]
        finally:
            client.patch("endpoint", endpoint["id"], enabled=True)


def test_h1_a_policy_that_shuts_out_ordinary_users_on_one_member_is_found(cloud: Cloud) -> None:
    def policy(rule: str) -> Any:
        file = "/etc/glance/policy.d/99-mine.yaml"
        damage = f"echo '{rule}: role:admin' >{file} && systemctl restart glance-api"
        return changed(cloud, SECOND, damage, f"rm {file} && systemctl restart glance-api")

    with policy("get_images"):
        report = status(cloud)
        assert members(report, "glance") == {FIRST: None, SECOND: "forbidden", THIRD: None}
        assert "99-mine.yaml" in follow(cloud, report)
    with policy("add_image"):
        assert f"{SECOND} answered 403 to a new image" in cli(cloud).run("verify", "--only", "apis", code=1)


def test_h1_a_keystone_that_validates_tokens_but_takes_no_password_is_found(cloud: Cloud) -> None:
    with edited(cloud, "/etc/keystone/keystone.conf", r"$a [auth]\nmethods = token", "keystone"):
        report = status(cloud)
    assert members(report, "keystone") == {FIRST: None, SECOND: "request_failed", THIRD: None}
    assert report["next"].startswith(f"./halab up --repair (undoes the drift on {SECOND}")


def test_h1_a_keystone_with_other_fernet_keys_is_found(cloud: Cloud) -> None:
    keys = "/etc/keystone/fernet-keys"
    damage = f"head -c 32 /dev/urandom | basenc --base64url >{keys}/9 && chown keystone: {keys}/9"
    with changed(cloud, SECOND, damage, f"rm {keys}/9"):
        report = status(cloud)
    assert members(report, "keystone") == {FIRST: None, SECOND: "keys_differ", THIRD: None}


def test_h1_a_store_to_which_glance_cannot_write_is_found(cloud: Cloud) -> None:
    remount = "mount -o remount,bind,{} /var/lib/glance/images"
    with changed(cloud, SECOND, remount.format("ro"), remount.format("rw")):
        report = status(cloud)
        assert members(report, "glance") == {FIRST: None, SECOND: "store_read_only", THIRD: None}
        assert " ro," in follow(cloud, report)


def test_h2_a_second_listen_section_shows_haproxy_s_own_error_and_the_advice_repairs_it(cloud: Cloud) -> None:
    section = r"\nlisten keystone\n    bind 127.0.0.1:5001\n"
    sh(cloud, SECOND, f"printf '{section}' >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy || true")
    report = status_once(cloud, "resource_failed")
    (diagnosis,) = report["diagnoses"]
    assert (diagnosis["node"], diagnosis["drift"]) == (SECOND, ["/etc/haproxy/haproxy.cfg has other content"])
    assert "'keystone' has the same name" in diagnosis["errors"][0]["line"]
    repair(cloud, report)
    cloud.wait_healthy(300)


def test_h3_the_member_whose_name_leads_to_loopback_comes_first_with_its_cause(cloud: Cloud) -> None:
    sh(
        cloud,
        SECOND,
        f"sed 's/^[0-9.]* {SECOND}/127.0.1.1 {SECOND}/' /etc/hosts >/run/hosts; cat /run/hosts >/etc/hosts",
    )
    sh(cloud, SECOND, "systemctl restart --no-block rabbitmq-server")
    assert wait_for(lambda: "epmd error" in str(status(cloud)["diagnoses"]), 90)
    report = status(cloud)
    assert members(report, "rabbitmq")[FIRST] == "members_missing"
    assert report["troubles"][0].startswith(f"rabbitmq on {SECOND}: ")
    assert (report["diagnoses"][0]["node"], report["diagnoses"][0]["drift"]) == (
        SECOND,
        ["/etc/hosts has other content"],
    )
    repair(cloud, report)
    cloud.wait_healthy(300)


def test_h4_the_advice_for_a_unit_that_fails_without_drift_shows_its_errors(cloud: Cloud) -> None:
    listen = (
        f"systemd-run --collect -u squatter socat TCP-LISTEN:9292,bind={cloud.node(SECOND).address},reuseaddr,fork -"
    )
    damage = f"systemctl stop glance-api && {listen} && sleep 1 && systemctl start --no-block glance-api"
    with changed(cloud, SECOND, damage, "systemctl stop squatter; systemctl restart glance-api"):
        assert wait_for(lambda: any(diagnosis["errors"] for diagnosis in status(cloud)["diagnoses"]), 60)
        report = status(cloud)
        assert "Address already in use" in report["diagnoses"][0]["errors"][0]["line"]
        assert report["next"].startswith(f"./halab logs {SECOND} --unit glance-api")
        shown = follow(cloud, report)
        assert ("Address already in use" in shown, "sshd" in shown) == (True, False)
        assert "Address already in use" in "".join(cli(cloud).run("logs", SECOND).splitlines()[-30:])


def test_h4_an_option_that_mariadb_does_not_know_is_named_although_its_file_is_not_halab_s(cloud: Cloud) -> None:
    file = "/etc/mysql/mariadb.conf.d/99-mine.cnf"
    damage = rf"printf '[mariadbd]\nno_such_option = 1\n' >{file} && mysqladmin shutdown"
    with changed(cloud, SECOND, damage, f"rm {file}; crm_resource --cleanup --resource galera"):
        assert wait_for(lambda: "no_such_option" in str(status(cloud)["diagnoses"]), 120)
        assert "no_such_option" in follow(cloud, status(cloud))


def test_h4_a_unit_that_was_only_stopped_has_no_error_and_is_started_by_the_advice(cloud: Cloud) -> None:
    with changed(cloud, SECOND, "systemctl stop glance-api", "systemctl start glance-api"):
        report = status(cloud)
    assert [(diagnosis["errors"], diagnosis["drift"]) for diagnosis in report["diagnoses"]] == [([], [])]
    assert report["next"] == "./halab up --repair (starts the units that are stopped)"


def test_h5_an_operator_s_client_files_and_variables_redirect_no_check_step_or_agent(cloud: Cloud) -> None:
    account = "operator_at_vip"
    cloud.sql(f"GRANT ALL ON *.* TO {account} IDENTIFIED BY 'only for this test'")
    login = rf'[client]\nhost={cloud.topology.vip(Service.GALERA).ip}\nuser={account}\npassword="only for this test"\n'
    variables = r"http_proxy=http://127.0.0.1:9\nhttps_proxy=http://127.0.0.1:9\nRABBITMQ_NODENAME=rabbit@nobody\n"
    files = {
        "/root/.my.cnf": login,
        "/etc/mysql/mariadb.conf.d/99-mine.cnf": login,
        "/root/.curlrc": r"proxy = http://127.0.0.1:9\n",
        "/etc/environment": variables,
    }
    damage = "; ".join(f"printf '{content}' >{path}" for path, content in files.items())
    writer = cloud.sql("SELECT @@wsrep_node_name")[0][0]
    member = next(node for node in CONTROLLERS if node != writer)
    with ExitStack() as undo:
        undo.callback(cloud.sql, f"DROP USER {account}")
        for node in CONTROLLERS:
            undo.enter_context(undone(cloud, node, damage, f"rm {' '.join(files)}; touch /etc/environment"))
        assert sh(cloud, member, "mysql -NBe 'SELECT @@wsrep_node_name'") == writer, "the operator's client obeys"

        cloud.sql("SET GLOBAL wsrep_desync = ON", member)
        try:
            assert status(cloud)["troubles"] == [f"galera on {member}: Donor/Desynced"]
        finally:
            cloud.sql("SET GLOBAL wsrep_desync = OFF", member)

        monitor = "crm_resource --force-check --resource galera 2>&1 || true"
        sh(cloud, member, "sed -i 's/^password=.*/password=wrong/' /root/.my.cnf /etc/mysql/mariadb.conf.d/99-mine.cnf")
        assert "returned 8" in sh(cloud, member, monitor), "the agent finds its own member promoted"

        outdate_steps(cloud)
        cli(cloud).run(*UP)


def test_a_rabbitmq_that_is_connected_again_but_split_is_found_and_the_advice_heals_it(cloud: Cloud) -> None:
    def handling(mode: str) -> str:
        return f"rabbitmqctl eval 'rpc:multicall(application, set_env, [rabbit, cluster_partition_handling, {mode}]).'"

    split = "Peers = nodes(), [disconnect_node(P) || P <- Peers], timer:sleep(2000), [net_adm:ping(P) || P <- Peers]."
    with changed(cloud, SECOND, f"{handling('ignore')} && rabbitmqctl eval '{split}'", handling("pause_minority")):
        report = status_once(cloud, "split")
        assert members(report, "rabbitmq") == {FIRST: None, SECOND: "split", THIRD: None}
        follow(cloud, report)
