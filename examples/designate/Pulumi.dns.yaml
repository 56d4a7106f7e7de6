# Three controllers with designate, and a compute for an instance that asks them. Copy it into stacks/.
config:
  halab:stack:
    variant: collapsed
    extensions: [./examples/designate]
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
          - redis
          - haproxy
          - keystone
          - glance
          - placement
          - nova
          - neutron
          - ovn
          - designate
      compute: {count: 1, memory: 1536, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
