name: cinder-volume
position: 16
image: controller-full
packages: [cinder-volume]
memory: 145
managed: true
singleton: true
on_computes: true
needs:
  cinder: it serves cinder's requests
  nfs: cinder keeps its volumes there
set: instances
settings: sections
units: [cinder-volume]
stops: [cinder-volume]
stop_order: 1
queue_rank: 4
