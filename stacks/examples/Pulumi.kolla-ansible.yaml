# The failover timers that kolla-ansible ships, on the architecture `keepalived` (docs/reference/failover.md).
#
# Source: opendev.org/openstack/kolla-ansible at 1a681814e, below ansible/: roles/loadbalancer (defaults and templates),
# roles/haproxy-config/defaults, roles/rabbitmq/defaults and group_vars/all/database.yml.
#
# It does not imitate ProxySQL, which kolla-ansible puts before the database: here HAProxy does that, with the checks of
# the APIs. Nor does it imitate containers and their restarts, fanouts as streams, or options that are no timers.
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
    timers: {profile: upstream, haproxy_check: 2}
    settings:
      haproxy:
        defaults:
          +default-server: rise 2 fall 5
          timeout connect: 10s
          timeout check: 10s
          timeout queue: 1m
          timeout client: 1m
          timeout server: 1m
        listen galera: {timeout client: 3600s, timeout server: 3600s}
        listen glance: {timeout client: 6h, timeout server: 6h}
      keepalived:
        vrrp_instance: {advert_int: 1}
        vrrp_script haproxy_answers: {interval: 2, fall: 2, rise: 10}
      rabbitmq: {cluster_partition_handling: pause_minority}
      openstack:
        database: {connection_recycle_time: 10}
