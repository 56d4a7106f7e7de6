# A dedicated Pacemaker cluster per tier (docs/reference/architectures.md). Any subset of it: stacks/examples/.
config:
  halab:stack:
    variant: segregated
    roles:
      controller:
        count: 3
        memory: 1152
        cluster: control
        membership: full
        services: [memcached, keystone, glance, placement]
      loadbalancer: {count: 3, memory: 576, cluster: proxy, membership: full, services: [haproxy]}
      database: {count: 3, memory: 896, cluster: data, membership: full, services: [galera]}
      messaging: {count: 3, memory: 704, cluster: queue, membership: full, services: [rabbitmq]}
      compute: {count: 1, memory: 640, cluster: control, membership: remote}
      storage: {count: 1, memory: 512, services: [nfs]}
      gateway: {count: 1, memory: 448, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
