# The failover timers that OpenStack-Ansible ships, on the architecture `keepalived` (docs/reference/failover.md).
#
# Source, below opendev.org/openstack: openstack-ansible at ff0803744 (inventory/group_vars),
# openstack-ansible-haproxy_server at b86fdd5 (defaults) and openstack-ansible-rabbitmq_server at 890b9ba (templates).
#
# It does not imitate the second VIP, keepalived's scripts (one pings the gateway every 10 s), tcp_retries2, the LXC
# containers, or options that are no timers. HAProxy ends the sessions of a database that is down, as halab has it.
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
    timers: {profile: upstream, haproxy_check: 12}
    settings:
      haproxy:
        defaults:
          +default-server: rise 3 fall 3
          timeout connect: 10s
          # Without it, a check may take as long as its interval.
          timeout check: false
          timeout client: 50s
          timeout server: 50s
        listen galera: {timeout client: 5000s, timeout server: 5000s}
      keepalived:
        # The first node takes the VIP back.
        vrrp_instance: {nopreempt: false}
      rabbitmq: {cluster_partition_handling: pause_minority, heartbeat: 640}
      openstack:
        database: {connection_recycle_time: 600}
