name: ceph
position: 33
image: ceph
packages: [ceph-mon, ceph-mgr, ceph-osd]
memory: 700
least: 3
replaces: nfs
settings: sections
units: [ceph-mon, ceph-osd, ceph-mgr]
