"""nova-novncproxy: the screens of instances, for browsers. It works beside nova's API on the same nodes."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.secrets import CONSOLE_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services import openstack, provider
from halab.components.services.openstack import NOVA
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("nova-novncproxy.sh"), openstack.SHARED)
#: What the recipes of both ends share: how they keep their certificate.
PEM = Path(__file__).parent / "files" / "pem.sh"
#: The folders of ca-cert.pem, server-cert.pem and server-key.pem for nova-novncproxy, and for QEMU, which is another
#: user (qemu.conf, vnc_tls_x509_cert_dir).
_PROXY, _QEMU = "/etc/halab/console", "/etc/halab/screens"
PORT = 6080
#: The page that shows a screen.
_PAGE = "/vnc_lite.html"
QEMU = "/etc/libvirt/qemu.conf"


def placed(topology: Topology, user: str) -> dict[str, str]:
    """What files/pem.sh wants to know for a user of either end: "libvirt-qemu", or nova."""
    folder = _QEMU if user == "libvirt-qemu" else _PROXY
    return {"CONSOLE": folder if topology.running(Service.CONSOLE) else "", "OWNERS": user}


def secrets(topology: Topology) -> frozenset[str]:
    """What both ends need."""
    return frozenset({CONSOLE_PEM} if topology.running(Service.CONSOLE) else ())


def proxying(topology: Topology, node: Node) -> dict[str, str]:
    """nova.conf's section vnc where the proxy runs: QEMU is asked over TLS, and both show a certificate."""
    if not topology.running(Service.CONSOLE):
        return {"enabled": "false"}
    return {
        "novncproxy_host": str(node.ip),
        "novncproxy_port": str(PORT),
        "auth_schemes": "vencrypt",
        "vencrypt_client_cert": f"{_PROXY}/server-cert.pem",
        "vencrypt_client_key": f"{_PROXY}/server-key.pem",
        "vencrypt_ca_certs": f"{_PROXY}/ca-cert.pem",
    }


def shown(topology: Topology, node: Node) -> dict[str, str]:
    """nova.conf's section vnc on a compute: users are told the way that leads through the gateway."""
    if not topology.running(Service.CONSOLE):
        return {"enabled": "false"}
    return {
        "server_listen": str(node.ip),
        "server_proxyclient_address": str(node.ip),
        "novncproxy_base_url": f"https://{provider.gateway(topology).nics[1].ip}:{PORT}{_PAGE}",
    }


def qemu(topology: Topology) -> File:
    """qemu.conf of a compute: a screen is shown to nobody without the certificate."""
    text = f'vnc_tls = 1\nvnc_tls_x509_verify = 1\nvnc_tls_x509_cert_dir = "{_QEMU}"\n'
    # libvirtd does not start with a file that says nothing.
    return File(QEMU, text if topology.running(Service.CONSOLE) else "vnc_tls = 0\n")


def steps(topology: Topology) -> tuple[Step, ...]:
    """The gate: nova's own steps configure and start it."""
    ready = Step(
        name=f"{Service.CONSOLE}.ready",
        node=topology.running(Service.CONSOLE)[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "CA_FILE": openstack.CA_FILE,
            "URL": f"https://{topology.endpoint_host(Service.CONSOLE)}:{PORT}{_PAGE}",
            "BACKENDS": " ".join(f"http://{node.ip}:{PORT}{_PAGE}" for node in topology.running(Service.CONSOLE)),
        },
        after=frozenset({"nova.ready"}),
        timeout=1860,
    )
    return (ready,)


def _listener(topology: Topology) -> Listener:
    # It forks for each connection: the API beside it, with which it starts and stops, is the one that is asked.
    return Listener(Service.CONSOLE, PORT, PORT, "http", True, openstack.CHECK_PATH, NOVA.port)


PART = ServicePart(Service.CONSOLE, steps, listener=_listener)
