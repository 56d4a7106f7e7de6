# Endpoint nodes balance self-sufficient computes; two controllers hold queue and database
# (docs/reference/architectures.md).
config:
  halab:stack:
    variant: endpoint
    roles:
      endpoint: {count: 2, memory: 1024, services: [haproxy, keepalived, garbd, rabbitmq-tiebreaker]}
      controller: {count: 2, services: [galera, rabbitmq, memcached]}
      compute: {count: 2, memory: 1536, services: [keystone, glance, placement]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    vips: {manager: keepalived, layout: shared}
