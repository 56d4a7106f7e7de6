name: nova-novncproxy
position: 21
image: controller-full
packages: [nova-consoleproxy]
memory: 115
proxied: true
on_computes: true
beside: nova
needs:
  nova: it proxies the VNC consoles of nova's instances
set: instances
units: [nova-novncproxy]
open: true
known_as:
  nova-novncproxy:
    names: novnc
    port: 6080
