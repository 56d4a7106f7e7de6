name: horizon
position: 20
image: controller-full
packages: [openstack-dashboard]
memory: 115
managed: true
proxied: true
set: full
settings: flat
api:
  unit: horizon
  port: 8088
  wsgi: /usr/local/lib/halab/horizon_wsgi.py
  description: OpenStack Dashboard
  listed: false
