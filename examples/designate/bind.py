"""BIND as designate's name server. Designate adds each zone by rndc, and BIND then fetches it from designate-mdns."""

import json

from halab.extension import File, Site

MDNS_PORT = 5354
ZONES = "/var/lib/designate/bind"
_CONFIG = "/etc/designate/named.conf"
_KEY = "/etc/designate/rndc.key"
#: halab writes a unit for each worker, which runs /usr/bin/UNIT. This one runs BIND instead.
_DROP_IN = f"""[Service]
Type=exec
ExecStart=
ExecStart=/usr/sbin/named -g -4 -n 1 -c {_CONFIG}
StateDirectory=designate/bind
AmbientCapabilities=CAP_NET_BIND_SERVICE
"""


def files(site: Site) -> list[File]:
    key = f'key "designate" {{ algorithm hmac-sha256; secret "{site.secret("rndc")}"; }};'
    return [
        File(_KEY, key, group="designate", mode=0o640),
        File(_CONFIG, _named_conf(site)),
        File("/etc/designate/pools.yaml", json.dumps([_pool(site)], indent=2)),
        File("/etc/systemd/system/designate-bind.service.d/named.conf", _DROP_IN),
    ]


def _named_conf(site: Site) -> str:
    peers = " ".join(f"{address};" for address in site.nodes("designate").values())
    return f"""include "{_KEY}";
controls {{ inet {site.address} allow {{ {peers} }} keys {{ "designate"; }}; }};
options {{
    directory "{ZONES}";
    pid-file none;
    session-keyfile none;
    listen-on {{ {site.address}; }};
    recursion no;
    dnssec-validation no;
    allow-new-zones yes;
    allow-notify {{ {peers} }};
    request-ixfr no;
    notify no;
}};
"""


def _pool(site: Site) -> dict[str, object]:
    """Designate's default pool. Every BIND fetches its zones from the designate-mdns of any node."""
    nodes = site.nodes("designate")
    masters = [{"host": address, "port": MDNS_PORT} for address in nodes.values()]
    targets = []
    for address in nodes.values():
        options = {"host": address, "port": 53, "rndc_host": address, "rndc_key_file": _KEY, "clean_zonefile": "true"}
        targets.append({"type": "bind9", "masters": masters, "options": options})
    return {
        "name": "default",
        "ns_records": [{"hostname": f"{name}.{site.domain}.", "priority": 1} for name in nodes],
        "nameservers": [{"host": address, "port": 53} for address in nodes.values()],
        "targets": targets,
    }
