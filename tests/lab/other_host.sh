#!/bin/bash
# other_host.sh ROOT COMMAND...: runs the command on a host whose file system is the tree ROOT, in its /srv/halab.
# It has this host's kernel, and its way to package archives.
set -euo pipefail
if [[ $1 != inside ]]; then exec unshare --mount --pid --fork --kill-child "$0" inside "$@"; fi
root=$2
shift 2
for file in /etc/resolv.conf /etc/hosts /etc/pip.conf /etc/ssl/certs/ca-certificates.crt; do
    if [[ -e $file ]]; then cp -L --remove-destination "$file" "$root$file"; fi
done
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
# Anywhere but on / it would be a chroot, to which the kernel gives no user namespace.
cd "$root"
mount --no-mtab --move . /
mirror=${HALAB_MIRROR:-}
unset HOME TMPDIR XDG_CACHE_HOME "${!HALAB_@}"
if [[ $mirror == http* ]]; then export HALAB_MIRROR=$mirror; fi
chroot . env --chdir=/srv/halab PATH=/usr/sbin:/usr/bin "$@"
