#!/bin/sh
# A container's mount.nfs, as: SERVER:FOLDER WHERE [OPTION...]. No kernel mounts NFS in a user namespace: the storage node
# and its clients have one folder of the host.
[ $# -ge 2 ] || exit 1
exec mount --bind "/srv/halab-shared/${1#*:/srv/halab/}" "$2"
