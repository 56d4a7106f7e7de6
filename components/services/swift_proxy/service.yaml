name: swift-proxy
position: 23
image: controller-full
packages: [swift-proxy]
memory: 55
managed: true
proxied: true
needs:
  swift-storage: objects are kept there
set: instances
settings: sections
syntax: swift
fixed_files: [swift.conf]
known_as:
  swift-proxy:
    names: swift
tempest_flags:
  service_available: swift
tempest_area: object_storage
image_lane: 1
start_package: swift
client_section: swift
api:
  unit: swift-proxy
  user: swift
  port: 8080
  catalog_type: object-store
  description: OpenStack Object Storage
  downloads: ^/v1/[^/]+/[^/]+/.
  stored_content: ^/
  path: /v1/AUTH_%(project_id)s
  version: /v1
  # Without a format, an empty list is answered with 204.
  listing: /v1/AUTH_%(project_id)s?format=json
  listed: false
  transfers: 12
