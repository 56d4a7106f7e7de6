# The collapsed architecture with instances: nova, neutron over OVN, cinder on NFS, heat, barbican.
config:
  halab:stack:
    variant: collapsed
    roles:
      controller:
        count: 3
        memory: 3584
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
          - swift-storage
          - barbican
      compute: {count: 2, memory: 1536, cluster: core, membership: remote, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, cinder-volume, evacuator]
