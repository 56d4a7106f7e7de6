# Everything at once: Pulumi.instances.yaml with load balancing, telemetry and the dashboard.
config:
  halab:stack:
    variant: collapsed
    roles:
      controller:
        count: 3
        memory: 4608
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
          - horizon
          - redis
          - gnocchi
          - ceilometer
          - aodh
          - octavia
          - trove
          - barbican
      compute: {count: 2, memory: 1792, cluster: core, membership: remote, services: [nova-compute, ceilometer-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, cinder-volume, evacuator]
    # So many services starve a small host.
    timers: {profile: patient, haproxy_check: 10}
