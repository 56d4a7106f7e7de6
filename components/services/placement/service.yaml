name: placement
position: 6
image: controller
packages: [placement-api]
memory: 85
managed: true
proxied: true
on_computes: true
settings: sections
imported: true
known_as:
  placement:
    names: placement
    port: 8778
start_package: placement
api:
  unit: placement-api
  port: 8778
  wsgi: /usr/bin/placement-api
  catalog_type: placement
  description: OpenStack Placement
  listing: /resource_providers
