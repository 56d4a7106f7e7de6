# The example `compact`, in containers.
config:
  halab:stack:
    variant: keepalived
    trial: true
    roles:
      controller:
        count: 1
        memory: 3584
        services:
          [galera, rabbitmq, memcached, haproxy, keepalived, keystone, glance, placement, nova, neutron, ovn, cinder,
           cinder-volume]
      compute: {count: 1, memory: 1536, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    vips: {manager: keepalived, layout: shared}
    hypervisor: {domain_type: lxc}
    # The stock host is emulated, and frequent checks would starve the services that are starting.
    timers: {profile: patient, haproxy_check: 10}
