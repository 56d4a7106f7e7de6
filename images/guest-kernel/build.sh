#!/bin/sh
# Inside the toolchain's tree: a kernel for the guest with only the drivers that it needs, to /tmp/out.
# On an emulated compute the guest is emulated twice. This kernel boots there in four minutes; Debian's has printed
# nothing after six.
set -eu
here=$(dirname "$0")
source=/usr/src/linux
mkdir -p $source /tmp/out
say() { echo "I: $1" >&2; }
say 'unpacking the source of its kernel'
tar -C $source --strip-components=1 --exclude-from="$here/unneeded.list" -xJf /usr/src/linux-source-*.tar.xz
cd $source
KCONFIG_ALLCONFIG=$here/kernel.config make allnoconfig
grep '^CONFIG' "$here/kernel.config" | while read -r line; do
	grep -qx "$line" .config || { say "$line is not in the kernel" && exit 1; }
done
say 'compiling its kernel'
make -j"$(nproc)" vmlinux
strip -s -o /tmp/out/vmlinux vmlinux
