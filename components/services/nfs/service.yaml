name: nfs
position: 7
image: storage
packages: [nfs-kernel-server]
memory: 0
units: [nfs-server]
