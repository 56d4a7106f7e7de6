name: glance
position: 5
image: controller
packages: [glance-api]
memory: 85
managed: true
proxied: true
on_computes: true
needs:
  nfs: glance keeps its images there
settings: sections
imported: true
known_as:
  glance:
    names: glance
    port: 9292
tempest_flags:
  service_available: glance
tempest_area: image
image_lane: 1
start_package: glance
api:
  unit: glance-api
  port: 9292
  wsgi: /usr/bin/glance-wsgi-api
  catalog_type: image
  description: OpenStack Image
  downloads: /file$
  version: /v2
  listing: /v2/images?limit=1
  transfers: 12
