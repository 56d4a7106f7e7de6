name: memcached
position: 2
image: controller
packages: [memcached]
memory: 70
managed: true
settings: flat
units: [memcached]
