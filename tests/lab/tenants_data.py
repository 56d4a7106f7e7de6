"""All that tenants can see or leave in a cloud, found without the code of `reset`; and tenants who change it."""

from __future__ import annotations

import difflib
import json
import random
import secrets
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from keystoneauth1.adapter import Adapter

from halab import Cloud
from halab.components.services import rbd
from halab.components.services.cloud import GUEST, OUTER
from halab.components.variant import Service
from halab.host.waiting import wait_for
from tests.lab.cloud import sh

#: By service: its type in the catalog, and the paths of its listings.
_LISTINGS = {
    Service.KEYSTONE: ("identity", "users projects domains groups roles role_assignments services endpoints regions"),
    Service.GLANCE: ("image", "images?limit=1000 tasks metadefs/namespaces"),
    Service.PLACEMENT: ("placement", "resource_providers resource_classes traits?name=startswith:CUSTOM"),
    Service.NOVA: (
        "compute",
        "servers/detail?all_tenants=1 servers?all_tenants=1&deleted=1 flavors/detail?is_public=None os-keypairs "
        "os-aggregates os-server-groups?all_projects=1 os-migrations limits os-hypervisors/statistics",
    ),
    Service.NEUTRON: (
        "network",
        "networks subnets ports routers floatingips security-groups subnetpools qos/policies trunks quotas",
    ),
    Service.CINDER: (
        "block-storage",
        "volumes/detail?all_tenants=1 snapshots/detail?all_tenants=1 backups/detail?all_tenants=1 types limits",
    ),
    Service.HEAT: ("orchestration", "stacks?show_deleted=true software_configs"),
    Service.BARBICAN: ("key-manager", "secrets containers orders"),
    Service.SWIFT_PROXY: ("object-store", "?format=plain fixture?format=json fixture/object"),
    Service.OCTAVIA: ("load-balancer", "lbaas/loadbalancers lbaas/listeners"),
    Service.AODH: ("alarming", "alarms"),
    # Ceilometer goes on updating the other attributes.
    Service.GNOCCHI: (
        "metric",
        "v1/archive_policy v1/resource/instance?attrs=id v1/resource/volume?attrs=id v1/metric?name=tenants",
    ),
    Service.TROVE: ("database", "instances configurations"),
}
_VERSIONS = {"placement": "1.37", "compute": "2.87"}
#: What a boot of the baseline's servers changes. Nova then also counts them anew, which it does late after a migration.
_OF_A_BOOT = ("updated", "updated_at", "revision_number", "generation", "hypervisor_statistics")
_TEMPLATE = {
    "heat_template_version": "2018-08-31",
    "parameters": {"seconds": {"type": "number"}},
    "resources": {
        "wait": {
            "type": "OS::Heat::TestResource",
            "properties": {"action_wait_secs": {"create": {"get_param": "seconds"}}},
        },
        "network": {"type": "OS::Neutron::Net", "depends_on": "wait"},
    },
}
_PATIENCE = 600


def observe(cloud: Cloud, *, has_booted: bool = False) -> dict[str, object]:
    """Every API's listings, the shared storage, OVN and the computes."""
    api, topology = cloud.openstack(timeout=_PATIENCE), cloud.topology
    looks: dict[str, Callable[[], object]] = {}
    for service, (kind, paths) in _LISTINGS.items():
        for path in paths.split() if topology.running(service) else ():
            looks[f"{kind} {path}"] = partial(_listed, api, kind, path)
    for node, command in _commands(cloud):
        looks[f"{node}: {command}"] = lambda node=node, command=command: sorted(sh(cloud, node, command).splitlines())
    with ThreadPoolExecutor(4) as pool:
        seen = dict(zip(looks, pool.map(lambda look: look(), looks.values()), strict=True))
    # In containers that is the host's free disk.
    return _without(seen, ("disk_available_least", *(_OF_A_BOOT if has_booted else ())))


def differences(expected: dict[str, object], seen: dict[str, object]) -> list[str]:
    """The lines of a diff between two observations."""
    before, after = (json.dumps(one, indent=1, sort_keys=True).splitlines() for one in (expected, seen))
    return list(difflib.unified_diff(before, after, "the baseline", "after the reset", n=8, lineterm=""))


def _client(api: Any, kind: str) -> Any:
    """The SDK does not know gnocchi."""
    if kind == "metric":
        url = api.session.get_endpoint(service_type=kind, interface="admin")
        return Adapter(api.session, endpoint_override=url, raise_exc=False)
    return getattr(api, kind.replace("-", "_"))


def _listed(api: Any, kind: str, path: str) -> object:
    response = _client(api, kind).get(path, microversion=_VERSIONS.get(kind))
    assert response.ok or "/fixture" in response.url, f"{response.url}: {response.status_code} {response.text}"
    return response.json() if "json" in response.headers.get("Content-Type", "") and response.text else response.text


def _without(value: Any, keys: tuple[str, ...]) -> Any:
    """Lists are in no order."""
    if isinstance(value, dict):
        return {key: _without(inner, keys) for key, inner in value.items() if key not in keys}
    if isinstance(value, list):
        return sorted((_without(inner, keys) for inner in value), key=lambda inner: json.dumps(inner, sort_keys=True))
    return value


def _commands(cloud: Cloud) -> Iterator[tuple[str, str]]:
    topology = cloud.topology
    for node in topology.running(Service.NFS):
        yield node.name, "cd /srv/halab/; find . -mindepth 2 ! -path './baselines/*' ! -path '*/_base*'"
        yield node.name, "cd /srv/halab/; find glance cinder backup -type f -exec du -b {} + 2>&1 || :"
    for node in topology.running(Service.CEPH)[:1]:
        for pool in rbd.POOLS:
            yield node.name, f"rbd trash ls {pool}; rbd ls -l {pool} | awk '{{ print $1, $2 }}'"
    for node in topology.running(Service.SWIFT_STORAGE):
        yield node.name, "find /srv/node -name '*.data' -o -name '*.ts'"
    for node in topology.running(Service.OVN)[:1]:
        yield node.name, "ovn-nbctl --no-leader-only show"
        for table in ("ACL", "Port_Group", "Address_Set", "DHCP_Options", "QoS", "Load_Balancer", "Gateway_Chassis"):
            yield node.name, f"ovn-nbctl --no-leader-only --bare --columns=_uuid list {table}"
        yield node.name, "ovn-sbctl --no-leader-only --bare --columns=logical_port list Port_Binding"
    for node in topology.running(Service.COMPUTE):
        yield node.name, "virsh list --all --name; pgrep -c qemu-system; ovs-vsctl list-ports br-int"
        yield node.name, "ip netns | cut -d ' ' -f 1; ls /var/lib/nova/instances | grep -e - || :"


class Tenants:
    """Each method uses one service: it creates resources, and changes or deletes those named "fixture", if any."""

    def __init__(self, cloud: Cloud, seed: int, name: str = "") -> None:
        self._cloud, self._seed = cloud, seed
        self._api: Any = cloud.openstack(timeout=_PATIENCE)
        self._name = name or f"round-{seed}"
        #: Those who make the fixtures change nothing else, and leave no work under way.
        self._is_rough = not name
        self._image = self._api.image.find_image(GUEST, ignore_missing=False).id

    def work(self, *, finish: bool = False) -> None:
        """Unless they `finish`, they leave work under way."""
        uses = {
            Service.KEYSTONE: self._keystone,
            Service.PLACEMENT: self._placement,
            Service.NOVA: self._nova,
            Service.NEUTRON: self._neutron,
            Service.CINDER: self._cinder,
            Service.HEAT: self._heat,
            Service.BARBICAN: self._barbican,
            Service.SWIFT_PROXY: self._swift,
            Service.OCTAVIA: self._octavia,
            Service.AODH: self._aodh,
            Service.GNOCCHI: self._gnocchi,
        }
        running = self._cloud.topology.running
        with ThreadPoolExecutor(4) as pool:
            jobs = [
                pool.submit(use, random.Random(f"{self._seed} {service}"))
                for service, use in uses.items()
                if running(service)
            ]
        for job in jobs:
            job.result()
        if self._is_rough and not finish:
            self._leave_work_under_way(random.Random(self._seed))
        self._glance(random.Random(self._seed))

    def _harm(self, chance: random.Random, found: Any, *harms: Callable[[Any], object]) -> None:
        if self._is_rough and found is not None:
            chance.choice(harms)(found)

    def _keystone(self, chance: random.Random) -> None:
        keystone = self._api.identity
        project = keystone.create_project(name=self._name)
        user = keystone.create_user(name=self._name, password=secrets.token_hex(8))
        keystone.assign_project_role_to_user(project, user, keystone.find_role("member"))
        keystone.create_group(name=self._name)
        for name in ("demo", "fixture"):
            changes = (keystone.delete_user, lambda user: keystone.update_user(user, is_enabled=False))
            self._harm(chance, keystone.find_user(name), *changes)

    def _placement(self, chance: random.Random) -> None:
        placement = self._api.placement
        placement.create_resource_provider(name=self._name)
        placement.create_resource_class(name=f"CUSTOM_{self._name.upper().replace('-', '_')}")
        self._harm(chance, placement.find_resource_provider("fixture"), placement.delete_resource_provider)

    def _glance(self, chance: random.Random) -> None:
        glance = self._api.image
        glance.create_image(self._name, data=chance.randbytes(1 << 16), disk_format="raw", container_format="bare")
        changes = (glance.delete_image, glance.deactivate_image, lambda image: glance.add_tag(image, "changed"))
        for name in ("fixture", f"{GUEST}-initrd"):
            self._harm(chance, glance.find_image(name), *changes)

    def _neutron(self, chance: random.Random) -> None:
        neutron = self._api.network
        group = neutron.create_security_group(name=self._name)
        neutron.create_security_group_rule(security_group_id=group.id, direction="ingress", protocol="tcp")
        neutron.create_ip(floating_network_id=neutron.find_network(OUTER).id)

        def delete_router(router: Any) -> None:
            for port in neutron.ports(device_id=router.id, device_owner="network:router_interface"):
                neutron.remove_interface_from_router(router, port_id=port.id)
            neutron.delete_router(router)

        changes = (delete_router, lambda router: neutron.update_router(router, external_gateway_info={}))
        self._harm(chance, neutron.find_router("router"), *changes)
        self._harm(chance, neutron.find_security_group("fixture"), neutron.delete_security_group)

    def _nova(self, chance: random.Random) -> None:
        nova, neutron = self._api.compute, self._api.network
        self._network = neutron.create_network(name=self._name)
        neutron.create_subnet(network_id=self._network.id, ip_version=4, cidr="10.0.0.0/24")
        server = self._create_server()
        nova.create_flavor(name=self._name, ram=64, vcpus=1, disk=1)
        nova.create_server_group(name=self._name, policy="affinity")
        if chance.random() < 0.3:
            nova.add_host_to_aggregate(nova.create_aggregate(name=self._name), "compute-1")
        self._harm(chance, nova.find_flavor("small"), nova.delete_flavor)
        rebooting = partial(nova.reboot_server, reboot_type="HARD")
        renaming = partial(nova.update_server, name="renamed")
        self._harm(chance, nova.find_server("fixture"), nova.delete_server, rebooting, renaming)
        nova.wait_for_server(server, wait=_PATIENCE)
        if self._cloud.topology.running(Service.CINDER) and (not self._is_rough or chance.random() < 0.5):
            cinder = self._api.block_storage
            volume = self._available(cinder.create_volume(name=f"{self._name}-attached", size=1))
            nova.create_volume_attachment(server, volume)
            cinder.wait_for_status(volume, "in-use", ["error"], 1, _PATIENCE)

    def _create_server(self) -> Any:
        nova = self._api.compute
        flavor, networks = nova.find_flavor(GUEST).id, [{"uuid": self._network.id}]
        return nova.create_server(name=self._name, image_id=self._image, flavor_id=flavor, networks=networks)

    def _available(self, resource: Any) -> Any:
        return self._api.block_storage.wait_for_status(resource, "available", ["error"], 1, _PATIENCE)

    def _cinder(self, chance: random.Random) -> None:
        cinder = self._api.block_storage
        self._volume = self._available(cinder.create_volume(name=self._name, size=1))
        cinder.create_type(name=self._name)
        if self._is_rough:
            snapshot = self._available(cinder.create_snapshot(volume_id=self._volume.id))
            self._available(cinder.create_volume(snapshot_id=snapshot.id, size=1))
        changes = (cinder.delete_volume, lambda volume: cinder.extend_volume(volume, 2))
        self._harm(chance, cinder.find_volume("fixture"), *changes)

    def _heat(self, chance: random.Random) -> None:
        heat = self._api.orchestration
        stack = heat.create_stack(name=self._name, template=_TEMPLATE, parameters={"seconds": 0})
        assert wait_for(lambda: heat.get_stack(stack).status == "CREATE_COMPLETE", _PATIENCE, 1)
        self._harm(chance, heat.find_stack("fixture"), heat.delete_stack)

    def _barbican(self, chance: random.Random) -> None:
        barbican = self._api.key_manager
        barbican.create_secret(name=self._name, payload=secrets.token_hex(8), payload_content_type="text/plain")
        found = next(barbican.secrets(name="fixture"), None)
        self._harm(chance, found, lambda secret: barbican.delete_secret(secret.secret_id))

    def _swift(self, chance: random.Random) -> None:
        swift = self._api.object_store
        swift.put(self._name).raise_for_status()
        swift.put(f"{self._name}/object", data=secrets.token_hex(8)).raise_for_status()
        found = "fixture/object" if swift.head("fixture/object").ok else None
        self._harm(chance, found, swift.delete, lambda path: swift.put(path, data="changed"))

    def _octavia(self, chance: random.Random) -> None:
        octavia, neutron = self._api.load_balancer, self._api.network
        network = neutron.create_network(name=f"{self._name}-balanced")
        subnet = neutron.create_subnet(network_id=network.id, ip_version=4, cidr="10.0.1.0/24")
        balancer = octavia.create_load_balancer(name=self._name, vip_subnet_id=subnet.id)
        octavia.wait_for_load_balancer(balancer.id, interval=1, wait=_PATIENCE)
        self._harm(chance, octavia.find_load_balancer("fixture"), octavia.delete_load_balancer)

    def _aodh(self, chance: random.Random) -> None:
        aodh = self._api.alarming
        found = next((alarm for alarm in aodh.get("alarms").json() if alarm["name"] == "fixture"), None)
        alarm = {"name": self._name, "type": "event", "event_rule": {"event_type": "never"}}
        aodh.post("alarms", json=alarm).raise_for_status()
        self._harm(chance, found, lambda alarm: aodh.delete(f"alarms/{alarm['alarm_id']}"))

    def _gnocchi(self, chance: random.Random) -> None:
        gnocchi = _client(self._api, "metric")
        found = next(iter(gnocchi.get("v1/metric?name=tenants").json()), None)
        policy = {"name": self._name, "definition": [{"granularity": "1s", "points": 10}]}
        gnocchi.post("v1/archive_policy", json=policy).raise_for_status()
        metric = gnocchi.post("v1/metric", json={"name": "tenants", "archive_policy_name": self._name}).json()
        measures = [{"timestamp": "2027-01-01T00:00:00", "value": chance.random()}]
        gnocchi.post(f"v1/metric/{metric['id']}/measures", json=measures).raise_for_status()
        gnocchi.get(f"v1/metric/{metric['id']}/measures?refresh=true").raise_for_status()
        self._harm(chance, found, lambda metric: gnocchi.delete(f"v1/metric/{metric['id']}"))

    def _leave_work_under_way(self, chance: random.Random) -> None:
        running, cinder = self._cloud.topology.running, self._api.block_storage
        works: dict[Service, Callable[[], object]] = {
            Service.NOVA: self._create_server,
            Service.CINDER: lambda: cinder.create_volume(size=1, image_id=self._image),
            Service.BACKUP: lambda: cinder.create_backup(volume_id=self._volume.id),
            Service.HEAT: lambda: self._api.orchestration.create_stack(
                name=f"{self._name}-slow", template=_TEMPLATE, parameters={"seconds": chance.randint(1, 20)}
            ),
        }
        possible = [work for service, work in works.items() if running(service)]
        for work in chance.sample(possible, chance.randint(min(1, len(possible)), len(possible))):
            work()
