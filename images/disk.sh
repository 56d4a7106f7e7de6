#!/bin/sh
# A node's root to what a VM boots. Runs on the host, in mount and pid namespaces of its own.
# In: BELOW (the root), KERNEL (that layer's folder), GUEST_KERNEL (that layer's folder, or unset), SIZE (bytes of the
# root disk), WORK and OUT (empty folders).
# Out: OUT/root.qcow2, OUT/vmlinuz, OUT/initrd, OUT/packages (name, tab, version per line).
set -eu
umask 022
root=$WORK/root
cp -al "$BELOW" "$root"
cp -al "$KERNEL/modules" "$root/usr/lib/"
[ -z "${GUEST_KERNEL:-}" ] || ln -f "$GUEST_KERNEL/vmlinux" "$root/usr/share/halab/guest/"
cp "$KERNEL/vmlinuz" "$KERNEL/initrd" "$KERNEL/packages" "$OUT/"
chroot "$root" dpkg-query -W -f '${Package}\t${Version}\n' >>"$OUT/packages"

# No metadata checksums: computing crc32c for every block is dear under emulation. Tables are written now, not by the guest.
truncate -s "$SIZE" "$WORK/root.raw"
mke2fs -q -F -t ext4 -L halab-root -d "$root" -m 0 -N 262144 -J size=64 \
	-O ^metadata_csum,^64bit,^orphan_file -E lazy_itable_init=0,lazy_journal_init=0 "$WORK/root.raw"
qemu-img convert -f raw -O qcow2 -o compat=1.1,lazy_refcounts=on "$WORK/root.raw" "$OUT/root.qcow2"
