#!/bin/sh
# cpuset.sh HIERARCHY: gives libvirt's partition in cgroup1's cpuset its processors and memory nodes, if it has none.
# libvirt makes the partition first and fills it afterwards. A container that starts in between inherits none, and fails.
set -eu
[ -e "$1/cpuset.cpus" ] || exit 0
mkdir -p "$1/machine"
for file in cpuset.cpus cpuset.mems; do
    [ -n "$(cat "$1/machine/$file")" ] || cat "$1/$file" >"$1/machine/$file"
done
