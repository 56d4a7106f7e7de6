name: octavia
position: 30
image: controller-full
packages: [octavia-common, python3-ovn-octavia-provider]
memory: 130
managed: true
proxied: true
on_computes: true
beside: neutron
needs:
  neutron: load balancers use neutron's networks
set: full
settings: sections
imported: true
known_as:
  octavia:
    names: octavia
    port: 9876
image_lane: 2
start_package: octavia
overseer: true
api:
  unit: octavia
  port: 9876
  wsgi: /usr/local/lib/halab/octavia_api.py
  catalog_type: load-balancer
  description: OpenStack Load Balancing
  version: /v2.0/lbaas
  listing: /v2.0/lbaas/loadbalancers?limit=1
