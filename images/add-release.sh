#!/bin/sh
# A node's root plus a release of OpenStack. Runs on the host, in mount and pid namespaces of its own.
# In: BELOW (the root), RELEASE (that layer's folder), FOLDER (its path on a node), OUT (an empty folder). Out: OUT/root.
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
root=$OUT/root
clone_tree "$BELOW" "$root"
mkdir -p "$root${FOLDER%/*}"
cp -al "$RELEASE" "$root$FOLDER"
[ -d "$root/usr/share/halab/schema" ] || exit 0
enter_tree "$root"
cp -R "$here" "$root/tmp/images"
chmod -R go=rX "$root/tmp/images"
in_tree "$root" eatmydata sh /tmp/images/release-schemas.sh "$FOLDER"
leave_tree "$root"
: >"$root/etc/resolv.conf"
