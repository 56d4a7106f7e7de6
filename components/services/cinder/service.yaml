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
