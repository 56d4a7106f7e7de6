name: keepalived
position: 9
image: controller
packages: [keepalived]
memory: 0
settings: sections
units: [keepalived]
