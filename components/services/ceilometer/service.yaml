name: ceilometer
position: 27
image: controller-full
packages: [ceilometer-common]
memory: 90
managed: true
needs:
  gnocchi: it stores ceilometer's measures
  glance: it always measures images
set: full
settings: sections
units: [ceilometer]
answers: true
imported: true
image_lane: 1
start_package: ceilometer
overseer: true
