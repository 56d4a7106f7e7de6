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
api:
  unit: glance-api
  port: 9292
  wsgi: /usr/bin/glance-wsgi-api
  catalog_type: image
  description: OpenStack Image
  version: /v2
  listing: /v2/images?limit=1
  transfers: 12
