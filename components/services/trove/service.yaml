name: trove
position: 31
image: controller-full
packages: [trove-common]
memory: 225
managed: true
proxied: true
on_computes: true
needs:
  nova: databases run in instances
  cinder: databases are stored on volumes
set: full
settings: sections
fixed_files: [trove-guestagent.conf]
imported: true
known_as:
  trove:
    names: trove
    port: 8779
image_lane: 2
start_package: trove
overseer: true
api:
  unit: trove-api
  port: 8779
  wsgi: /usr/local/lib/halab/trove_api.py
  catalog_type: database
  description: OpenStack Database
  path: /v1.0/%(project_id)s
  version: /v1.0
  listing: /v1.0/%(project_id)s/datastores
  workers: [trove-taskmanager]
