#!/bin/sh
# A tree of packages to a node's root. Runs on the host, in mount and pid namespaces of its own.
# In: BELOW (a tree), NAME, OUT (an empty folder), SHARES (the files below the folder SERVICES that the image's script
# needs), and the variables that are passed on to that script. Out: OUT/root.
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
for share in ${SHARES:-}; do install -D -m 0644 "$SERVICES/$share" "$root/tmp/images/services/$share"; done
chmod -R go=rX "$root/tmp/images"
in_tree "$root" sh /tmp/images/finish.sh
if [ -e "$here/$NAME.sh" ]; then
	in_tree "$root" CATALOG="${CATALOG:-}" OVERSEERS="${OVERSEERS:-}" START_PACKAGES="${START_PACKAGES:-}" \
		FIRST_LANE="${FIRST_LANE:-}" SECOND_LANE="${SECOND_LANE:-}" eatmydata sh "/tmp/images/$NAME.sh"
fi
leave_tree "$root"
: >"$root/etc/resolv.conf"
