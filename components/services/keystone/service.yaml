name: keystone
position: 4
image: controller
packages: [keystone]
memory: 85
managed: true
proxied: true
on_computes: true
settings: sections
imported: true
known_as:
  keystone:
    names: keystone|identity
    port: 5000
tempest_area: identity
start_package: keystone
api:
  unit: keystone
  port: 5000
  wsgi: /usr/local/lib/halab/keystone_api.py
  catalog_type: identity
  description: OpenStack Identity
  version: /v3
  listing: /v3/domains?name=Default
writes:
  - /root/.ssh/authorized_keys2
  - /etc/keystone/fernet-keys/*
  - /etc/keystone/credential-keys/*
