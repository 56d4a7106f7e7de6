name: designate
packages: [designate-common, python3-redis, bind9, bind9-dnsutils]
memory: 420
queue: true
instance_ports: [53]
api:
  port: 9001
  wsgi: /usr/bin/designate-api-wsgi
  catalog_type: dns
  description: OpenStack DNS
  listing: /v2/zones?limit=1
  workers: [designate-central, designate-worker, designate-producer, designate-mdns, designate-bind]
