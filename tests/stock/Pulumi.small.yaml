# The smallest cloud in which one node can fence another.
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 1536
        vcpus: 1
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone]
      compute: {count: 1, memory: 512, cluster: core, membership: remote}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
    # The stock host is emulated, and frequent checks would starve the services that are starting.
    timers: {profile: patient, haproxy_check: 10, remote_monitor: 60, vip_monitor: 300, recheck: 900}
