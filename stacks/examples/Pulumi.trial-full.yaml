# Every service at once on a small host: one controller, whose loss ends the cloud; three nodes for what needs three.
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 6144
        vcpus: 2
        cluster: core
        membership: full
        services:
          - galera
          - rabbitmq
          - memcached
          - haproxy
          - keystone
          - glance
          - placement
          - nova
          - nova-novncproxy
          - neutron
          - ovn
          - cinder
          - cinder-volume
          - cinder-backup
          - heat
          - evacuator
          - swift-proxy
          - horizon
          - gnocchi
          - ceilometer
          - aodh
          - octavia
          - trove
          - barbican
      compute: {count: 2, memory: 1792, cluster: core, membership: remote, services: [nova-compute, ceilometer-compute]}
      cache: {count: 3, memory: 704, services: [redis, swift-storage]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, cinder-volume, evacuator]
