name: cinder
position: 15
image: controller-full
packages: [cinder-api, cinder-scheduler]
memory: 250
managed: true
proxied: true
on_computes: true
needs:
  cinder-volume: it creates the volumes
set: instances
settings: sections
imported: true
known_as:
  cinder:
    names: cinder
    port: 8776
queue_rank: 3
tempest_flags:
  service_available: cinder
tempest_area: volume
image_lane: 1
start_package: cinder
api:
  unit: cinder-api
  port: 8776
  wsgi: /usr/local/lib/halab/cinder_api.py
  catalog_type: block-storage
  description: OpenStack Block Storage
  path: /v3
  version: /v3
  listing: /v3/volumes?limit=1
  workers: [cinder-scheduler]
