"""Designate, OpenStack's DNS service, with a BIND on each of its nodes."""

from halab.extension import Bookkeeping, Sections, Site, Worker, api_part, folder, service_beside

from . import bind

SERVICE = service_beside(__file__)


def config(site: Site) -> Sections:
    """The sections of /etc/designate/designate.conf."""
    sections = {
        "DEFAULT": {"use_stderr": "true", "host": site.name, "transport_url": site.transport_url},
        "keystone_authtoken": site.authtoken,
        "oslo_concurrency": {"lock_path": "/var/lib/designate/tmp"},
        "oslo_messaging_notifications": {"driver": "noop"},
        "oslo_messaging_rabbit": site.rabbit,
        "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
        "service:mdns": {"listen": f"{site.address}:{bind.MDNS_PORT}"},
        "service:worker": {"poll_delay": "1", "poll_retry_interval": "2"},
        "storage:sqlalchemy": site.database,
    }
    if site.nodes("redis"):  # Without it, each node locks a zone only against itself.
        sections["coordination"] = {"backend_url": site.coordination_url}
    return sections


PART = api_part(__file__, config, bind.files)

# The rest tells `halab reset` what the service keeps outside its tables, and what it changes by itself.
HEARTBEATS = Bookkeeping(SERVICE, "designate.service_statuses")
ZONES = folder(SERVICE, "DNS zones", bind.ZONES)
NAME_SERVER = Worker(SERVICE, "designate-bind", remembers=("designate.zones",), tends=ZONES.name)
WORKER = Worker(
    SERVICE,
    "designate-worker",
    work="SELECT CONCAT('zone ', name, ': ', action) FROM designate.zones WHERE status = 'PENDING'",
    queues="designate",
)
