name: gnocchi
position: 26
image: controller-full
packages: [gnocchi-common]
memory: 135
managed: true
proxied: true
needs:
  redis: measures are kept there
set: full
settings: sections
imported: true
known_as:
  gnocchi:
    names: gnocchi
    port: 8041
image_lane: 2
start_package: gnocchi
api:
  unit: gnocchi
  port: 8041
  wsgi: /usr/local/lib/halab/gnocchi_api.py
  catalog_type: metric
  description: OpenStack Metric
  version: /v1
  listing: /v1/metric?limit=1
