"""Damage that only `halab verify` finds, and the commands that it names."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from halab import Cloud
from halab.components.services.keystone import ADMINISTRATOR, HALAB
from halab.project import ROOT
from halab.verify import LOGIN
from halab.verify.checks.health import HEALTHY
from tests.lab.cli import cli
from tests.lab.cloud import sh
from tests.lab.incidents.keystone import Client

CONTROLLERS = FIRST, SECOND, THIRD = ("controller-1", "controller-2", "controller-3")
WRITER = "galera: the services use one writer"
#: A statement that Galera does not replicate.
LOCAL = "mariadb --init-command='SET wsrep_on=OFF'"
ROTATE = "keystone-manage fernet_rotate --keystone-user keystone --keystone-group keystone"
#: A session of glance's account that lasts until it is killed.
SESSION = """
import configparser, sqlalchemy
options = configparser.RawConfigParser()
options.read("/etc/glance/glance-api.conf")
url = sqlalchemy.make_url(options["database"]["connection"]).set(host="{address}", query={{}})
session = sqlalchemy.create_engine(url, connect_args={{"ssl": {{"check_hostname": False}}}}).connect()
print("connected", flush=True)
session.exec_driver_sql("SELECT SLEEP(120)")
"""


def verify(cloud: Cloud, *subjects: str, code: int = 0) -> dict[str, Any]:
    """The checks by name."""
    said = cli(cloud).run("verify", "--json", *(f"--only={subject}" for subject in subjects), code=code)
    return {check["check"]: check for check in json.JSONDecoder().raw_decode(said)[0]["checks"]}


def failed(checks: dict[str, Any]) -> set[str]:
    return {name for name, check in checks.items() if not check["ok"]}


def follow(cloud: Cloud, check: dict[str, Any]) -> None:
    """Run the command that a failed check names."""
    command = check["advice"].rpartition(" (")[0]
    subprocess.run(
        ["bash", "-o", "pipefail", "-c", command], cwd=ROOT, env=cli(cloud).environment, check=True, timeout=300
    )


def set_password(cloud: Cloud, user: str, suffix: str) -> None:
    """The password of admin or halab becomes its first one plus the suffix. The other account makes the request."""
    target, other = (HALAB, ADMINISTRATOR) if user == HALAB.name else (ADMINISTRATOR, HALAB)
    client, secrets = Client(cloud), cloud.connection.keys.secrets
    status, client.token = client.log_in(other.name, secrets.value(other.secret))
    assert status == 201, client.token
    (found,) = client.listed("user", f"name={user}")
    client.patch("user", found["id"], password=secrets.value(target.secret) + suffix)
    # Keystone also revokes the user's tokens that are issued in the second of the change.
    time.sleep(1.1)


@contextmanager
def changed_password(cloud: Cloud, user: str) -> Iterator[None]:
    set_password(cloud, user, "-changed")
    try:
        yield
    finally:
        set_password(cloud, user, "")


def failed_logins(cloud: Cloud, user: str) -> int:
    query = f'SELECT COALESCE(failed_auth_count, 0) FROM keystone.local_user WHERE name = "{user}"'
    return int(sh(cloud, FIRST, f"mariadb -N -e 'SET wsrep_sync_wait = 1; {query}'"))


class TestVerify:
    @pytest.mark.thorough
    def test_keys_that_differ_are_found_despite_the_cache_and_the_named_command_copies_them(self, cloud: Cloud) -> None:
        saved = "/run/fernet-keys.tar"
        sh(cloud, THIRD, f"umask 077; tar -C /etc/keystone -cf {saved} fernet-keys")
        try:
            sh(cloud, THIRD, f"chown keystone /etc/keystone/fernet-keys && {ROTATE} && {ROTATE}")
            checks = verify(cloud, "apis", code=1)
            keys = checks["keystone: the same fernet keys on every node"]
            assert keys["evidence"].startswith(f"{FIRST} and {SECOND}, compared with {THIRD}: missing key")
            tokens = checks["keystone: each backend's token is valid at another"]
            assert f"{FIRST} answered 404 to a token of {THIRD}" in tokens["evidence"]
            follow(cloud, keys)
            verify(cloud, "apis")
        finally:
            halab = f"{ROOT / 'halab'} ssh"
            restore = f"{halab} {THIRD} -- cat {saved} | {halab} $node -- tar -C /etc/keystone -x --recursive-unlink"
            script = f"for node in {' '.join(CONTROLLERS)}; do {restore}; done; {halab} {THIRD} -- rm {saved}"
            subprocess.run(["bash", "-e", "-c", script], env=cli(cloud).environment, check=True)

    @pytest.mark.thorough
    def test_accounts_and_schemas_that_differ_are_found_and_the_named_command_copies_the_accounts(
        self, cloud: Cloud
    ) -> None:
        saved = "/run/global_priv.sql"
        for node in CONTROLLERS:
            sh(cloud, node, f"umask 077; mariadb-dump --skip-lock-tables mysql global_priv >{saved}")
        try:
            sh(cloud, THIRD, f"mariadb mysql <{saved} && {LOCAL} -e 'CREATE DATABASE only_here'")
            checks = verify(cloud, "replication", code=1)
            accounts = checks["galera: the same accounts and grants on every member"]
            assert f"{FIRST} and {SECOND}, compared with {THIRD}: missing account" in accounts["evidence"]
            assert f"{THIRD}: a restart loses" not in accounts["evidence"]
            schemas = checks["galera: the same schemas on every member"]
            assert schemas["evidence"] == f"{THIRD}, compared with {FIRST}: extra schema only_here"
            follow(cloud, accounts)
            sh(cloud, THIRD, f"{LOCAL} -e 'DROP DATABASE only_here'")
            verify(cloud, "replication")
        finally:
            for node in CONTROLLERS:
                sh(cloud, node, f"{LOCAL} mysql <{saved}; {LOCAL} -e 'DROP DATABASE IF EXISTS only_here'; rm {saved}")

    @pytest.mark.thorough
    def test_a_changed_admin_password_fails_no_check_and_is_never_tried(self, cloud: Cloud) -> None:
        with changed_password(cloud, "admin"):
            verify(cloud)
            assert failed_logins(cloud, "admin") == 0

    @pytest.mark.thorough
    def test_a_changed_password_of_halab_s_own_account_stops_the_checks_and_is_named(self, cloud: Cloud) -> None:
        with changed_password(cloud, "halab"):
            checks = verify(cloud, code=1)
            assert failed(checks) == {LOGIN}
            assert "401 to the login of halab" in checks[LOGIN]["evidence"]
            assert failed_logins(cloud, "halab") == 1

    @pytest.mark.thorough
    def test_two_writers_are_seen_and_the_named_command_leaves_one(self, cloud: Cloud) -> None:
        writer = verify(cloud, "database")[WRITER]["evidence"].split()[0]
        other = next(node for node in CONTROLLERS if node != writer)
        command = [str(ROOT / "halab"), "ssh", other, "--", "python3", "-"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
        with subprocess.Popen(command, env=cli(cloud).environment, text=True, **pipes) as session:
            try:
                session.stdin.write(SESSION.format(address=cloud.topology.node(other).ip))
                session.stdin.close()
                assert session.stdout.readline() == "connected\n"
                check = verify(cloud, "database", code=1)[WRITER]
                assert f"{other} has 1 session of glance" in check["evidence"]
                assert check["evidence"].endswith(f"the VIP leads to {writer}")
                follow(cloud, check)
                assert verify(cloud, "database")[WRITER]["evidence"].startswith(writer)
            finally:
                sh(cloud, other, "mariadb -e 'KILL USER glance'")

    @pytest.mark.long("incidents", alone=True)
    def test_a_hung_memcached_is_found_within_a_minute(self, cloud: Cloud) -> None:
        sh(cloud, SECOND, "systemctl kill --signal=STOP memcached")
        try:
            began = time.monotonic()
            checks = verify(cloud, code=1)
            assert time.monotonic() - began < 60
        finally:
            sh(cloud, SECOND, "systemctl kill --signal=CONT memcached")
        assert f"memcached on {SECOND}" in checks[HEALTHY]["evidence"]
        verify(cloud, "health")

    @pytest.mark.thorough
    def test_a_table_that_is_converted_to_a_character_set_is_the_same_on_every_member(self, cloud: Cloud) -> None:
        ddl = "CREATE TABLE mine.t (name VARCHAR(9) PRIMARY KEY); ALTER TABLE mine.t CONVERT TO CHARACTER SET utf8"
        try:
            sh(cloud, FIRST, f"mariadb -e 'CREATE DATABASE mine; {ddl}'")
            verify(cloud, "replication")
        finally:
            sh(cloud, FIRST, "mariadb -e 'DROP DATABASE IF EXISTS mine'")

    @pytest.mark.long("incidents", alone=True)
    def test_a_user_s_own_resource_failure_record_and_ddl_under_way_fail_no_check(self, cloud: Cloud) -> None:
        ddl = "CREATE TABLE mine.t (n INT PRIMARY KEY); CREATE USER me; DROP TABLE mine.t; DROP USER me"
        resource = '<primitive id="mine" class="ocf" provider="pacemaker" type="Dummy"/>'
        loop = f"while [ -e /run/ddl ]; do mariadb -e '{ddl}'; sleep 0.05; done"
        sh(cloud, FIRST, f"cibadmin --create --scope resources --xml-text '{resource}' && crm_resource --wait")
        try:
            sh(cloud, FIRST, "crm_resource --fail -r mine -N $(crm_resource --locate -Q -r mine); crm_resource --wait")
            sh(cloud, FIRST, "mariadb -e 'CREATE DATABASE mine'; touch /run/ddl")
            sh(cloud, FIRST, f'flock /run/ddl bash -c "{loop}" &>/dev/null &')
            verify(cloud)
        finally:
            sh(cloud, FIRST, f"cibadmin --delete --xml-text '{resource}'; crm_resource --wait")
            sh(cloud, FIRST, "crm_resource --refresh -r mine; mv /run/ddl /run/end && flock /run/end rm /run/end; :")
            sh(cloud, FIRST, "mariadb -e 'DROP DATABASE IF EXISTS mine'")
