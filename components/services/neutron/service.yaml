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
api:
  unit: neutron-api
  port: 9696
  wsgi: /usr/local/lib/halab/neutron_api.py
  catalog_type: network
  description: OpenStack Networking
  version: /v2.0
  listing: /v2.0/networks?limit=1
  workers: [neutron-ovn-maintenance-worker, neutron-periodic-workers]
