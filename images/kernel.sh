#!/bin/sh
# Inside the base tree: Debian's kernel, its modules and an initrd to /out. VMs boot it directly, so it is only unpacked.
set -eu
images=/tmp/images
out=/out
cd /tmp
download() { apt-get -q download "$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')"; }
download || { apt-get -q update && download; }
dpkg-deb --fsys-tarfile linux-image-*.deb | tar -C / --keep-directory-symlink -xf -
version=$(ls /lib/modules)
# Decompressed once here instead of at every modprobe in the guest.
find "/lib/modules/$version" -name '*.ko.xz' -print0 | xargs -0 -r -P 2 -n 64 busybox unxz
depmod "$version"

initrd=/tmp/initrd
mkdir -p $initrd/bin $initrd/dev $initrd/proc $initrd/sys $initrd/root $initrd/seed $initrd/modules
cp /bin/busybox $initrd/bin/busybox
install -m 0755 $images/initrd/init $initrd/init
sed -e '/^#/d' -e '/^$/d' $images/initrd/modules.list >$initrd/modules.order
while read -r module; do
	cp "$(modinfo -k "$version" -F filename "$module")" "$initrd/modules/$module.ko"
done <$initrd/modules.order
(cd $initrd && find . | sort | busybox cpio -o -H newc 2>/dev/null) >$out/initrd

cp "/boot/vmlinuz-$version" $out/vmlinuz
mv /usr/lib/modules $out/
dpkg-deb --show linux-image-*.deb >$out/packages
