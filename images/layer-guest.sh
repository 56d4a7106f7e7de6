#!/bin/sh
# The tiny guest for instances. Runs on the host, in namespaces of its own.
# In: BELOW (a tree with its programs), KERNEL (that layer's folder), WORK and OUT (empty folders).
# Out: vmlinux, initrd and disk.gz in OUT/root.
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
root=$WORK/root
clone_tree "$BELOW" "$root"
enter_tree "$root"
cp -R "$here/guest" "$root/tmp/"
cp -al "$KERNEL/modules" "$root/usr/lib/"
cp "$KERNEL/vmlinuz" "$root/tmp/"
in_tree "$root" sh /tmp/guest/build.sh
cp -R "$root/tmp/out" "$OUT/root"
chmod -R go=rX "$OUT/root"
