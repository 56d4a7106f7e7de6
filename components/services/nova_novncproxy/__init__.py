"""nova-novncproxy shows the VNC consoles of instances in a browser. It runs beside nova's API, on the same nodes.

The proxy talks to the computes' QEMU over TLS, and each side checks the other's certificate.
"""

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
#: The shell functions that install the consoles' certificate, for the recipes of nova and nova-compute.
PEM = Path(__file__).parent / "files" / "pem.sh"
#: The folder with the proxy's ca-cert.pem, server-cert.pem and server-key.pem.
_PROXY_CERTIFICATES = "/etc/halab/console"
#: QEMU runs as another user, so it has its own folder with the same files.
_QEMU_CERTIFICATES = "/etc/halab/screens"
PORT = 6080
#: The noVNC page that shows a console.
_PAGE = "/vnc_lite.html"
#: The path of libvirt's configuration for QEMU.
QEMU = "/etc/libvirt/qemu.conf"


def placed(topology: Topology, user: str) -> dict[str, str]:
    """The variables that tell a recipe where to install the consoles' certificate, and which group may read its key.

    `user` is "libvirt-qemu" on a compute, and nova's user on a controller. The folder is empty in a cloud without
    consoles, and the recipe then installs nothing.
    """
    folder = _QEMU_CERTIFICATES if user == "libvirt-qemu" else _PROXY_CERTIFICATES
    return {"CONSOLE": folder if topology.running(Service.CONSOLE) else "", "OWNERS": user}


def secrets(topology: Topology) -> frozenset[str]:
    """The names of the secrets that both the proxy and QEMU need. A cloud without consoles needs none."""
    if not topology.running(Service.CONSOLE):
        return frozenset()
    return frozenset({CONSOLE_PEM})


def proxying(topology: Topology, node: Node) -> dict[str, str]:
    """The section `vnc` of nova.conf on a controller. The proxy connects to QEMU over TLS with a client certificate."""
    if not topology.running(Service.CONSOLE):
        return {"enabled": "false"}
    return {
        "novncproxy_host": str(node.ip),
        "novncproxy_port": str(PORT),
        "auth_schemes": "vencrypt",
        "vencrypt_client_cert": f"{_PROXY_CERTIFICATES}/server-cert.pem",
        "vencrypt_client_key": f"{_PROXY_CERTIFICATES}/server-key.pem",
        "vencrypt_ca_certs": f"{_PROXY_CERTIFICATES}/ca-cert.pem",
    }


def shown(topology: Topology, node: Node) -> dict[str, str]:
    """The section `vnc` of nova.conf on a compute. The console URLs that users get lead through the gateway."""
    if not topology.running(Service.CONSOLE):
        return {"enabled": "false"}
    outer_address = provider.gateway(topology).nics[1].ip
    return {
        "server_listen": str(node.ip),
        "server_proxyclient_address": str(node.ip),
        "novncproxy_base_url": f"https://{outer_address}:{PORT}{_PAGE}",
    }


def qemu(topology: Topology) -> File:
    """A compute's qemu.conf. QEMU shows a console only to a client that has the certificate."""
    if not topology.running(Service.CONSOLE):
        # libvirtd does not start if the file has no setting.
        return File(QEMU, "vnc_tls = 0\n")
    return File(QEMU, f'vnc_tls = 1\nvnc_tls_x509_verify = 1\nvnc_tls_x509_cert_dir = "{_QEMU_CERTIFICATES}"\n')


def steps(topology: Topology) -> tuple[Step, ...]:
    """The only step waits until the proxies answer. Nova's own steps configure and start them."""
    nodes = topology.running(Service.CONSOLE)
    ready = Step(
        name=f"{Service.CONSOLE}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "CA_FILE": openstack.CA_FILE,
            "URL": f"https://{topology.endpoint_host(Service.CONSOLE)}:{PORT}{_PAGE}",
            "BACKENDS": " ".join(f"http://{node.ip}:{PORT}{_PAGE}" for node in nodes),
        },
        after=frozenset({"nova.ready"}),
        timeout=1860,
    )
    return (ready,)


def _listener(topology: Topology) -> Listener:
    # The proxy forks for each connection. So HAProxy checks nova's API on the same node instead, which starts and stops
    # together with the proxy.
    return Listener(
        Service.CONSOLE,
        port=PORT,
        backend_port=PORT,
        mode="http",
        tls=True,
        check=openstack.CHECK_PATH,
        check_port=NOVA.port,
    )


PART = ServicePart(Service.CONSOLE, steps, listener=_listener)
