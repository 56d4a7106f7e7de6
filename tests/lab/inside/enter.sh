#!/bin/sh
# enter.sh TREE FOLDER COMMAND...: the command in an image's tree, which stays as it is. It runs in FOLDER, and has this
# folder as /opt. To be started in new mount, process and network namespaces.
set -eu
top=$2/.tree
mount --mkdir -t tmpfs tmpfs "$top"
mkdir "$top/upper" "$top/work"
mount --mkdir -t overlay overlay -o "lowerdir=$1,upperdir=$top/upper,workdir=$top/work" "$top/root"
mount -t proc proc "$top/root/proc"
mount --rbind /dev "$top/root/dev"
mount --bind "$2" "$top/root/mnt"
mount --bind -o ro "$(dirname "$0")" "$top/root/opt"
ip link set lo up
shift 2
chroot "$top/root" /usr/bin/env -i --chdir=/mnt PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 "$@"
