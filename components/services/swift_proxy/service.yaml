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
api:
  unit: swift-proxy
  user: swift
  port: 8080
  catalog_type: object-store
  description: OpenStack Object Storage
  path: /v1/AUTH_%(project_id)s
  version: /v1
  listing: /v1/AUTH_%(project_id)s?format=json
  listed: false
  transfers: 12
