#!/bin/bash
# debian_guest.sh TREE WORK IMAGE makes a cloud image of a Debian tree: one partition, GRUB for a BIOS, and no identity.
set -euo pipefail
if [[ $1 != inside ]]; then exec unshare --mount "$0" inside "$@"; fi
tree=$2 work=$3 image=$4
root=$work/root disk=$work/disk
mkdir "$root" "$work/changes" "$work/overlay"
mount -t overlay overlay -o "lowerdir=$tree,upperdir=$work/changes,workdir=$work/overlay" "$root"

rm -rf "$root"/etc/ssh/ssh_host_* "$root"/usr/sbin/policy-rc.d "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*
: >"$root/etc/machine-id"
: >"$root/etc/resolv.conf"
: >"$root/etc/apt/sources.list"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
echo 'LABEL=root / ext4 defaults 0 0' >"$root/etc/fstab"
chroot "$root" env SYSTEMD_LOG_LEVEL=err systemctl enable systemd-networkd.service
mkdir -p "$root/boot/grub"
printf '%s\n' 'linux /vmlinuz root=LABEL=root console=ttyS0' 'initrd /initrd.img' boot >"$root/boot/grub/grub.cfg"

truncate --size 1G "$disk"
mkfs.ext4 -q -L root -d "$root" -E offset=1048576 "$disk" 1023M
touch "$root/disk"
mount --bind "$disk" "$root/disk"
echo 'start=2048, type=83, bootable' | chroot "$root" sfdisk --quiet --wipe-partitions never --no-tell-kernel /disk
# GRUB's first sector loads the rest of it from the sectors that follow.
dd if="$root/usr/lib/grub/i386-pc/boot.img" of="$disk" bs=440 count=1 conv=notrunc status=none
chroot "$root" grub-mkimage --format i386-pc --output /core --prefix '(hd0,msdos1)/boot/grub' \
    biosdisk part_msdos ext2 normal linux
dd if="$root/core" of="$disk" bs=512 seek=1 conv=notrunc status=none
qemu-img convert -O qcow2 "$disk" "$image"
