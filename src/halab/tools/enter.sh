#!/bin/sh
# enter.sh TOOLS PATH... -- COMMAND...: runs the command with the tree TOOLS/root as its root. The caller has made a mount
# namespace for it. /usr, /etc and /var are the tree's, and what is written there stays in memory. The host's other
# folders keep their paths, and so do each PATH and a mirror on this host.
set -eu
tools=$1
shift
PATH=$PATH:/usr/sbin:/sbin:$tools/spare
start=$(pwd -P) mask=$(umask)
umask 022
case ${HALAB_MIRROR:-} in
    file:* | copy:*)
        mirror=$(realpath -ms "${HALAB_MIRROR#*:}")
        set -- "$mirror" "$mirror-security" "$@"
        ;;
esac

mount -n -t tmpfs -o mode=0755 tmpfs "$tools/entered"
cd "$tools/entered"
mkdir upper work root
# The paths are relative because a comma or a colon in them would be taken for a separator.
mount -n -t overlay "halab-tools:${tools##*/}" -o lowerdir=../root,upperdir=upper,workdir=work root
# Otherwise the new root would contain itself, by way of the cache.
mount -n --make-unbindable "$tools/entered"

for file in /etc/hosts /etc/resolv.conf; do
    [ ! -e $file ] || cp -L $file root$file
done
for file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem; do
    [ ! -e $file ] || install -D -m 0644 $file root/etc/ssl/certs/ca-certificates.crt
done

share() {
    [ -e "$1" ] || return 0
    if [ -d "$1" ]; then mkdir -p "root$1"; else install -D /dev/null "root$1"; fi
    mount -n --rbind "$1" "root$1"
}
for path in /* /var/tmp; do
    case $path in
        /usr | /etc | /var | /bin | /sbin | /lib*) ;;
        *) [ ! -d "$path" ] || share "$path" ;;
    esac
done
while [ "$1" != -- ]; do
    # A link in one of the host's other folders may lead into these.
    real=$(readlink -m "$1")
    for path in "$1" "$real"; do
        case $path in
            /usr/* | /etc/* | /var/*) [ "$(stat -Lc %d:%i "$path" 2>&1)" = "$(stat -Lc %d:%i "root$path" 2>&1)" ] || share "$path" ;;
        esac
    done
    shift
done
shift

cd root
mkdir .host
pivot_root . .host
# mount(8) would note the mounts of this namespace in the host's /run.
export PATH=/usr/sbin:/usr/bin LIBMOUNT_UTAB=/var/utab
hash -r
umount --lazy /.host
cd "$start" 2>/dev/null || cd /
umask "$mask"
exec "$@"
