name: nova
position: 13
image: controller-full
packages: [nova-api, nova-conductor, nova-scheduler]
memory: 470
managed: true
proxied: true
on_computes: true
needs:
  placement: nova schedules instances with it
  glance: instances boot its images
  neutron: instances are on its networks
  nova-compute: instances run there
set: instances
settings: sections
open: true
imported: true
known_as:
  nova-metadata:
    names: nova.*metadata
    port: 8775
  nova:
    names: nova.(os)?api|nova.compute.api
    port: 8774
queue_rank: 1
tempest_flags:
  service_available: nova
tempest_area: compute
image_lane: 1
start_package: nova
api:
  unit: nova-api
  port: 8774
  wsgi: /usr/local/lib/halab/nova_api.py
  catalog_type: compute
  description: OpenStack Compute
  path: /v2.1
  version: /v2.1
  listing: /v2.1/flavors?limit=1
  databases: [nova_api, nova_cell0, nova]
  workers: [nova-metadata, nova-conductor, nova-scheduler]
