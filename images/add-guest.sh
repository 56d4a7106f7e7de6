#!/bin/sh
# A node's root plus the guest for instances, which comes last so that nothing else waits for it. Runs on the host.
# In: BELOW (the root), GUEST (that layer's folder), OUT (an empty folder). Out: OUT/root.
set -eu
umask 022
. "$(dirname "$0")/tree.sh"
clone_tree "$BELOW" "$OUT/root"
mkdir -p "$OUT/root/usr/share/halab"
cp -al "$GUEST" "$OUT/root/usr/share/halab/guest"
