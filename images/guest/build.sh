#!/bin/sh
# Inside the guest's tree, with Debian's kernel in /tmp/vmlinuz: the guest's kernel, initrd and disk, to /tmp/out.
set -eu
here=$(dirname "$0")
out=/tmp/out initrd=/tmp/initrd root=/tmp/root
version=$(ls /usr/lib/modules)

# with_modules FOLDER NAME MODULE...: FOLDER/modules/NAME lists their files, each after those that it needs.
with_modules() {
	folder=$1 list=$2
	shift 2
	mkdir -p "$folder/modules"
	modprobe --all --set-version "$version" --show-depends "$@" >/tmp/needed
	awk '$1 == "insmod" && !seen[$2]++ { print $2 }' /tmp/needed | while read -r file; do
		cp "$file" "$folder/modules/"
		echo "/modules/${file##*/}"
	done >"$folder/modules/$list"
}

# The ELF kernel inside the bzImage, whose boot sector nova would take for a broken partition table.
field() { od -An -tu"$2" -j"$(($1))" -N"$2" /tmp/vmlinuz; } # OFFSET BYTES
mkdir $out
tail -c +$((($(field 0x1f1 1) + 1) * 512 + $(field 0x248 4) + 1)) /tmp/vmlinuz |
	head -c $(($(field 0x24c 4) - 4)) | zstd -d -o $out/vmlinux

mkdir -p $initrd/bin $initrd/dev $initrd/proc $initrd/root
cp /usr/bin/busybox $initrd/bin/
install -m 0755 "$here/init" $initrd/
with_modules $initrd first virtio_blk virtio_net virtio_rng
(cd $initrd && find . | sort | busybox cpio -o -H newc) >$out/initrd

cp -R "$here/root" $root
chmod -R u=rwX,go=rX $root
cd $root
chmod 0755 usr/lib/guest/* etc/acpi/*/* www/cgi-bin/*
chmod 0440 etc/sudoers
mkdir -p dev proc sys run mnt var/lib/guest usr/bin usr/sbin usr/lib64 etc/dropbear
install -d -m 0700 root
install -d -m 1777 tmp
install -d -m 0700 -o 1000 -g 1000 home/tiny home/tiny/.ssh
for folder in bin sbin lib lib64; do ln -s usr/$folder $folder; done
ln -s /run var/run
ln -s /run/resolv.conf etc/
ln -s /run/boot-id /run/name www/
programs=$(grep '^/' "$here/programs.list")
# shellcheck disable=SC2086
for file in /usr/bin/busybox /etc/mke2fs.conf $programs $(ldd $programs | awk '/^\t/ { print ($2 == "=>" ? $3 : $1) }' | grep '^/' | sort -u); do
	mkdir -p ".${file%/*}"
	cp -L --preserve=mode "$file" ".$file"
done
ln -s mke2fs usr/sbin/mkfs.ext4
for applet in $(busybox --list); do
	[ -e "usr/bin/$applet" ] || [ -e "usr/sbin/$applet" ] || ln -s busybox "usr/bin/$applet"
done
with_modules $root later button evdev ata_piix sr_mod isofs
mke2fs -q -t ext4 -L tiny -d $root -m 0 -J size=4 -E lazy_itable_init=0,lazy_journal_init=0 /tmp/disk 48M
gzip -1 </tmp/disk >$out/disk.gz
