name: ovn
position: 17
image: controller-full
packages: [ovn-central, ovn-host]
memory: 45
on_computes: true
least: 3
needs:
  neutron: neutron defines its networks
  gateway: floating IPs are routed through it
set: instances
units: [ovn-databases, ovn-northd, ovn-controller]
keeps:
  ovn: the logical networks of neutron
stops: [ovn-controller, ovn-northd, ovn-databases]
stop_order: 4
