# The failover timers that TripleO shipped last, on the architecture `collapsed` (docs/reference/failover.md).
#
# Source, below github.com/openstack-archive: puppet-tripleo at 3e4ba706 (manifests/haproxy.pp and
# manifests/profile/base/pacemaker.pp) and tripleo-heat-templates at 2589c5a9b (deployment/pacemaker and rabbitmq).
#
# It does not imitate the bundles, TripleO's resource agents and their monitors, mirrored queues, or options that are no
# timers. Fencing is on, which TripleO leaves to the operator.
config:
  halab:stack:
    variant: collapsed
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
      manages: [galera, rabbitmq, memcached, haproxy]
    timers: {profile: upstream, token: 10000, remote_monitor: 20, haproxy_check: 2}
    settings:
      haproxy:
        defaults:
          +default-server: rise 2 fall 5
          timeout connect: 10s
          timeout check: 30s
          timeout queue: 2m
          timeout client: 2m
          timeout server: 2m
        listen galera:
          +default-server: inter 1s rise 2 fall 3
          timeout client: 90m
          timeout server: 90m
      rabbitmq: {cluster_partition_handling: ignore, net_ticktime: 15}
