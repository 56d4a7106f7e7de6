# Every service is a Pacemaker clone, a VIP per service spread over the nodes (docs/reference/architectures.md).
config:
  halab:stack:
    variant: cloned
    cache: local
    roles:
      controller:
        count: 3
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone, glance, placement]
      compute: {count: 1, cluster: core, membership: remote}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, keystone, glance, placement]
    vips: {spread: true}
