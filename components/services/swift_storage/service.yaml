name: swift-storage
position: 24
image: controller-full
packages: [swift-account, swift-container, swift-object]
memory: 80
least: 3
needs:
  swift-proxy: it stores the proxy's objects
set: instances
settings: sections
units: [swift-storage, swift-upkeep, swift-rsync]
keeps_files: true
keeps:
  swift-storage: the objects of swift
copies: 3
syntax: swift
fixed_files: [rsyncd.conf, internal-client.conf]
stops: [swift-storage]
stop_order: 2
