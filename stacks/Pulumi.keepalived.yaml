# No Pacemaker: VRRP VIPs and each service's own way to be available (docs/reference/architectures.md).
config:
  halab:stack:
    variant: keepalived
    roles:
      controller:
        count: 3
        services: [galera, rabbitmq, memcached, redis, haproxy, keepalived, keystone, glance, placement]
      compute: {count: 1}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    vips: {manager: keepalived, layout: shared}
