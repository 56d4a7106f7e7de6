name: gateway
position: 8
image: gateway
packages: [dnsmasq, nftables, haproxy]
memory: 0
units: [dnsmasq, nftables]
