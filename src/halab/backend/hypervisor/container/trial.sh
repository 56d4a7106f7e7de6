#!/bin/sh
# PYTHON CACHE STATE: mounts what start.sh would, of empty folders on those two file systems. In a mount namespace of its own.
set -eu
image=$(mktemp -d "$2/.halab-trial.XXXXXX")
trap 'rmdir "$image"' EXIT
node=$(mktemp -d "$3/.halab-trial.XXXXXX")
trap 'umount -n --quiet "$node/root" "$node/image" || :; rm -rf "$image" "$node"' EXIT
cd "$node"
mkdir image upper work root
"$1" -IS "${0%/*}/idmap.py" "$image" image 65536
mount -n -t overlay overlay -o lowerdir=image,upperdir=upper,workdir=work root 2>/dev/null ||
    { echo "no overlay can be mounted in $3" >&2 && exit 1; }
