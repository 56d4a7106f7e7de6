name: barbican
position: 32
image: controller-full
packages: [barbican-common]
memory: 190
managed: true
proxied: true
set: instances
settings: sections
imported: true
known_as:
  barbican:
    names: barbican
    port: 9311
tempest_flags:
  compute-feature-enabled: attach_encrypted_volume
image_lane: 1
api:
  unit: barbican-api
  port: 9311
  wsgi: /usr/bin/barbican-wsgi-api
  catalog_type: key-manager
  description: OpenStack Key Manager
  stored_content: /payload$
  listing: /v1/secrets?limit=1
  gate: /v1/
  workers: [barbican-worker]
queue: true
writes: [/etc/barbican/barbican.conf.d/kek.conf]
