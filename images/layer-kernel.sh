#!/bin/sh
# What only a VM needs. Runs on the host, in namespaces of its own.
# In: BELOW (the base tree), WORK and OUT (empty folders). Out: vmlinuz, initrd, modules/ and packages in OUT/root.
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
. "$here/apt.sh"
root=$WORK/root
clone_tree "$BELOW" "$root"
enter_tree "$root"
reach_archives "$root"
mkdir "$root/tmp/images" "$root/out"
cp -R "$here/kernel.sh" "$here/initrd" "$root/tmp/images/"
in_tree "$root" sh /tmp/images/kernel.sh
mv "$root/out" "$OUT/root"
