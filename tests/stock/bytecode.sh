#!/bin/bash
# bytecode.sh TREE FOLDER compiles the checkout in FOLDER/halab with the tree's Python, which is slow under emulation.
set -euo pipefail
if [[ $1 != inside ]]; then exec unshare --mount "$0" inside "$@"; fi
tree=$2 folder=$3
mount --bind "$folder" "$tree/srv"
chroot "$tree" /usr/local/bin/python3.15 -B -m compileall -q --invalidation-mode unchecked-hash /srv/halab/{src,components,tests/stock,tests/engine}
