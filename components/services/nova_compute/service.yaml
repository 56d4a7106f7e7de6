name: nova-compute
position: 18
image: compute-full
packages: [nova-compute, nova-compute-kvm, neutron-ovn-metadata-agent]
memory: 470
needs:
  nova: it runs nova's instances
set: instances
settings: sections
units: [nova-compute, neutron-ovn-metadata-agent, ovn-controller]
writes:
  - /var/lib/nova/.ssh/*
  - /etc/pki/libvirt/*.pem
  - /etc/pki/CA/cacert.pem
stops: [nova-compute, neutron-ovn-metadata-agent, ovn-controller]
stop_order: 3
queue_rank: 2
