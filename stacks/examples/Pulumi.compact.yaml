# For your tests: one controller and one compute with nova, neutron and cinder. It is not highly available.
config:
  halab:stack:
    variant: keepalived
    trial: true
    roles:
      controller:
        count: 1
        memory: 3584
        vcpus: 2
        services:
          - galera
          - rabbitmq
          - memcached
          - haproxy
          - keepalived
          - keystone
          - glance
          - placement
          - nova
          - neutron
          - ovn
          - cinder
          - cinder-volume
      compute: {count: 1, memory: 1536, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    vips: {manager: keepalived, layout: shared}
