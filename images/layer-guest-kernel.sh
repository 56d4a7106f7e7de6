#!/bin/sh
# The guest's kernel for emulated VMs. Runs on the host, in namespaces of its own.
# In: BELOW (the toolchain's tree), WORK and OUT (empty folders). Out: vmlinux in OUT/root.
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
root=$WORK/root
clone_tree "$BELOW" "$root"
enter_tree "$root"
cp -R "$here/guest-kernel" "$root/tmp/"
in_tree "$root" sh /tmp/guest-kernel/build.sh
cp -R "$root/tmp/out" "$OUT/root"
chmod -R go=rX "$OUT/root"
