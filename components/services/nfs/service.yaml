name: nfs
position: 7
image: storage
packages: [nfs-kernel-server]
memory: 0
units: [nfs-server]
keeps_files: true
keeps:
  glance: the images of glance
  cinder-volume: the volumes of cinder
  cinder-backup: their backups
