name: aodh
position: 29
image: controller-full
packages: [aodh-common]
memory: 110
managed: true
proxied: true
needs:
  ceilometer: alarms evaluate ceilometer's measures and events
set: full
settings: sections
imported: true
known_as:
  aodh:
    names: aodh
    port: 8042
image_lane: 2
start_package: aodh
overseer: true
api:
  unit: aodh
  port: 8042
  wsgi: /usr/local/lib/halab/aodh_api.py
  catalog_type: alarming
  description: OpenStack Alarming
  version: /v2
  listing: /v2/alarms?limit=1
