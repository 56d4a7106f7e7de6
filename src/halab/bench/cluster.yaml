# Three small nodes whose Pacemaker runs only stateless resources: fence devices, VIPs, HAProxy, memcached.
# Every stack must list Galera, RabbitMQ and keystone, but the benchmark stops before they start.
config:
  halab:stack:
    variant: collapsed
    roles:
      controller:
        count: 3
        memory: 1280
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone]
    cluster:
      manages: [memcached, haproxy]
