# Pulumi.instances.yaml with Ceph instead of NFS: images, volumes and instances' disks survive a storage node.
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
      storage: {count: 3, memory: 1536, disk: 24, services: [ceph]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, cinder-volume, evacuator]
