name: ceph
position: 33
image: ceph
packages: [ceph-mon, ceph-mgr, ceph-osd]
memory: 700
least: 3
replaces: nfs
settings: sections
units: [ceph-mon, ceph-osd, ceph-mgr]
keeps_files: true
keeps:
  glance: the images of glance
  nova-compute: the instances' disks
  cinder-volume: the volumes of cinder
stops: [ceph-osd, ceph-mgr, ceph-mon]
stop_order: 5
