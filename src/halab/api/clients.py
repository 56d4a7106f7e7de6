"""Clients of a cloud's APIs and of its database. Their sockets are created in the cloud's network namespace."""

from __future__ import annotations

import hmac
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

import pymysql
import yaml

from halab.components.documents import clients
from halab.components.services import galera, keystone
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError
from halab.host.waiting import Wait
from halab.stack.connection import Connection

if TYPE_CHECKING:
    from openstack.block_storage.v3._proxy import Proxy as BlockStorage
    from openstack.connection import Connection as Sdk
    from openstack.identity.v3._proxy import Proxy as Identity
    from openstack.image.v2._proxy import Proxy as Image

    class OpenStack(Sdk):
        """openstacksdk types these services as unions of all their API versions. A cloud has only the newest."""

        identity: Identity
        image: Image
        block_storage: BlockStorage


#: The database account for connections through the VIP. It is created on first use.
_ACCOUNT = "halab_admin"
_ACCESS_DENIED = 1045


def openstack(connect: Callable[[], Connection], timeout: float) -> OpenStack:
    import requests
    from keystoneauth1.identity import v3
    from keystoneauth1.session import Session, TCPKeepAliveAdapter
    from openstack.connection import Connection as Sdk

    class Inside(TCPKeepAliveAdapter):
        def send(self, *arguments: Any, **options: Any) -> requests.Response:
            with connect().inside():
                return super().send(*arguments, **options)

    connection, http = connect(), requests.Session()
    http.trust_env = False
    for scheme in ("http://", "https://"):
        http.mount(scheme, Inside())
    keys = connection.keys
    document = clients.documents(connection.topology, str(keys.ca), keys.secrets.value(keystone.ADMIN))[clients.CLOUDS]
    (cloud,) = yaml.safe_load(document)["clouds"].values()
    session = Session(v3.Password(**cloud["auth"]), session=http, verify=cloud["cacert"], timeout=timeout)
    return cast("OpenStack", Sdk(session=session, region_name=cloud["region_name"], interface=cloud["interface"]))


def mysql(connection: Connection, node: str | None, database: str | None, timeout: float) -> pymysql.Connection[Any]:
    """Raises MySQLError, or RemoteError for a node that does not answer."""
    times = dict.fromkeys(("connect_timeout", "read_timeout", "write_timeout"), timeout)
    options: dict[str, Any] = {"database": database, "autocommit": True, **times}
    if node:
        # As root on its unix socket, which needs no account and so works without a quorum.
        member = pymysql.connect(
            user="root", unix_socket=galera.SOCKET, ssl_disabled=True, defer_connect=True, **options
        )
        member.connect(connection.wait(connection.remote.tunnel(node, galera.SOCKET, timeout=timeout)))
        return member
    password = hmac.new(connection.keys.secrets.seed, _ACCOUNT.encode(), "sha256").hexdigest()
    options |= {"user": _ACCOUNT, "password": password, "ssl_ca": str(connection.keys.ca), "ssl_verify_cert": True}
    vip = str(connection.topology.vip(Service.GALERA).ip)
    wait = Wait("the database's writer to know halab's account", timeout, interval=0.2)
    while True:
        try:
            with connection.inside():
                return pymysql.connect(host=vip, port=galera.PORT, **options)
        except pymysql.OperationalError as error:
            if error.args[0] != _ACCESS_DENIED or wait.elapsed > timeout:
                raise
        _grant(connection, password, timeout)
        wait.again()


def _grant(connection: Connection, password: str, timeout: float) -> None:
    """On the first member that answers and has a quorum."""
    grant = f"GRANT ALL ON *.* TO {_ACCOUNT} IDENTIFIED BY '{password}' REQUIRE SSL WITH GRANT OPTION"
    for node in connection.topology.running(Service.GALERA):
        with ignoring(HalabError, pymysql.MySQLError), mysql(connection, node.name, None, min(timeout, 10)) as member:
            member.query(grant)
            return
