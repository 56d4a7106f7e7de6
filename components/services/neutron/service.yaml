name: neutron
position: 14
image: controller-full
packages: [neutron-api, neutron-ovn-maintenance-worker]
memory: 425
managed: true
proxied: true
on_computes: true
needs:
  ovn: OVN implements its networks
set: instances
settings: sections
imported: true
known_as:
  neutron:
    names: neutron
    port: 9696
queue_rank: 5
tempest_flags:
  service_available: neutron
tempest_area: network
image_lane: 2
start_package: neutron
api:
  unit: neutron-api
  port: 9696
  wsgi: /usr/local/lib/halab/neutron_api.py
  catalog_type: network
  description: OpenStack Networking
  version: /v2.0
  listing: /v2.0/networks?limit=1
  workers: [neutron-ovn-maintenance-worker, neutron-periodic-workers]
