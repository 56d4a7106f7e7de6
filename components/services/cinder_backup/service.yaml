name: cinder-backup
position: 25
image: controller-full
packages: [cinder-backup, python3-zstd]
memory: 130
on_computes: true
beside: cinder
needs:
  cinder: it backs up cinder's volumes
set: instances
units: [cinder-backup]
