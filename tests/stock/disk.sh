#!/bin/bash
# disk.sh TREE OWN DISK [FOLDER=WHERE...] writes the host's root disk: the tree, with the files in OWN on top and each
# folder at its place. The tree stays as it is.
set -euo pipefail
if [[ $1 != inside ]]; then exec unshare --mount "$0" inside "$@"; fi
tree=$2 own=$3 disk=$4
shift 4
root=$own.root
mkdir "$root" "$own.work"
mount -t overlay overlay -o "lowerdir=$tree,upperdir=$own,workdir=$own.work" "$root"
rm -f "$root"/etc/{pip,resolv}.conf
echo '127.0.0.1 localhost stock' >"$root/etc/hosts"
for folder; do mount --mkdir --bind -r "${folder%%=*}" "$root${folder#*=}"; done
mkfs.ext4 -q -d "$root" "$disk" 60G
# mkfs drops nanoseconds, and halab hashes an image whose time has changed at every command.
for folder; do
    for file in "${folder%%=*}"/*; do
        echo "sif ${folder#*=}/${file##*/} mtime_extra $((10#$(date -r "$file" +%N) << 2))"
    done
done | debugfs -w -f - "$disk" &>/dev/null
