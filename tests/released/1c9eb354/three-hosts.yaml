# A controller and a compute on each of three lab hosts. halab runs on lab-1. Put in your own names and addresses.
config:
  halab:stack:
    variant: collapsed
    roles:
      controller:
        count: 3
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone, glance, placement]
      compute: {count: 3, cluster: core, membership: remote}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
    hypervisor:
      hosts:
        lab-1: {address: 192.0.2.11, memory: 16384}
        lab-2: {address: 192.0.2.12, memory: 16384, uri: "qemu+ssh://root@lab-2.invalid/system"}
        lab-3: {address: 192.0.2.13, memory: 16384, uri: "qemu+ssh://root@lab-3.invalid/system"}
# The nodes' hosts, format 1: {"controller-1": "lab-1", "controller-2": "lab-2", "controller-3": "lab-3", "storage-1": "lab-1", "gateway-1": "lab-1", "compute-1": "lab-1", "compute-2": "lab-2", "compute-3": "lab-3"}
# The hosts' slots, format 1: {"lab-1": 0, "lab-2": 1, "lab-3": 2}
# The timer profile in effect: fast
