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
