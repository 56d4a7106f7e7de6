# A cluster for each of the 17 components that "Highly Available Openstack Deployments" has in its
# segregated layout: 51 members. alarming stands for its qpid, which nobody runs any more; metrics for its mongodb.
config:
  halab:stack:
    variant: segregated
    roles:
      loadbalancer: {count: 3, cluster: loadbalancer, membership: full, services: [haproxy]}
      database: {count: 3, cluster: database, membership: full, services: [galera]}
      messaging: {count: 3, cluster: messaging, membership: full, services: [rabbitmq]}
      cache: {count: 3, memory: 640, cluster: cache, membership: full, services: [memcached]}
      identity: {count: 3, cluster: identity, membership: full, services: [keystone]}
      image: {count: 3, cluster: image, membership: full, services: [glance]}
      placement: {count: 3, cluster: placement, membership: full, services: [placement]}
      volume:
        count: 3
        memory: 1024
        cluster: volume
        membership: full
        services: [cinder, cinder-volume, cinder-backup]
      object: {count: 3, cluster: object, membership: full, services: [swift-proxy]}
      objectstore: {count: 3, cluster: objectstore, membership: full, services: [swift-storage]}
      network: {count: 3, memory: 1024, cluster: network, membership: full, services: [neutron, ovn, octavia]}
      controller:
        count: 3
        memory: 1280
        cluster: control
        membership: full
        services: [nova, nova-novncproxy, evacuator]
      dashboard: {count: 3, cluster: dashboard, membership: full, services: [horizon]}
      orchestration: {count: 3, cluster: orchestration, membership: full, services: [heat]}
      telemetry: {count: 3, cluster: telemetry, membership: full, services: [ceilometer]}
      metrics: {count: 3, cluster: metrics, membership: full, services: [redis, gnocchi]}
      alarming: {count: 3, cluster: alarming, membership: full, services: [aodh]}
      compute:
        count: 2
        memory: 1792
        cluster: control
        membership: remote
        services: [nova-compute, ceilometer-compute]
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages:
        - galera
        - rabbitmq
        - memcached
        - haproxy
        - keystone
        - glance
        - placement
        - nova
        - neutron
        - cinder
        - cinder-volume
        - evacuator
        - octavia
        - horizon
        - heat
        - swift-proxy
        - gnocchi
        - ceilometer
        - aodh
