#!/bin/sh
# A tree of packages to a node's root. Runs on the host, in mount and pid namespaces of its own.
# In: BELOW (a tree), NAME, CATALOG (user:type ... of keystone's services), OUT (an empty folder). Out: OUT/root.
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
root=$OUT/root
clone_tree "$BELOW" "$root"
enter_tree "$root"
# Whose the checkout is, and who may read it there, is no matter of the guest's.
cp -R --remove-destination "$here/files/." "$root/"
chmod -R go=rX "$root/etc/ssh/sshd_config" "$root/etc/cloud/cloud.cfg" "$root/etc/systemd" "$root/usr/local/lib/halab"
cp -R "$here" "$root/tmp/images"
chmod -R go=rX "$root/tmp/images"
in_tree "$root" sh /tmp/images/finish.sh
if [ -e "$here/$NAME.sh" ]; then in_tree "$root" CATALOG="${CATALOG:-}" eatmydata sh "/tmp/images/$NAME.sh"; fi
leave_tree "$root"
: >"$root/etc/resolv.conf"
