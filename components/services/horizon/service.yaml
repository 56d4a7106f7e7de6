name: horizon
position: 20
image: controller-full
packages: [openstack-dashboard]
memory: 115
managed: true
proxied: true
set: full
settings: flat
open: true
start_page: true
syntax: python
python_names: horizon|openstack[-_]dashboard|openstack_auth
known_as:
  horizon:
    names: horizon|dashboard(?<!ceph.dashboard)
image_lane: 1
start_package: django
api:
  unit: horizon
  port: 8088
  wsgi: /usr/local/lib/halab/horizon_wsgi.py
  description: OpenStack Dashboard
  stored_content: ^/api/swift/
  listed: false
