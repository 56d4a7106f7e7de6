#!/bin/sh
# A release of OpenStack as a virtual environment of the nodes' Python. Runs on the host, in namespaces of its own.
# In: BELOW (a tree with that Python), FOLDER (the environment's path on a node), LOCK (a file), UV (the program),
# FOR_NODES (its options), WORK and OUT (empty folders).
# Out: OUT/root (the environment) and OUT/release.tar.gz (the same, for running nodes).
set -eu
umask 022
here=$(dirname "$0")
. "$here/tree.sh"
root=$WORK/root
clone_tree "$BELOW" "$root"
echo 'I: installing the wheels' >&3
# shellcheck disable=SC2086
"$UV" pip install --quiet --no-deps --require-hashes --link-mode copy $FOR_NODES --target "$root$FOLDER/wheels" \
	--requirements "$LOCK"
enter_tree "$root"
cp -R "$here/release" "$root/tmp/"
echo 'I: compiling' >&3
in_tree "$root" python3 -B /tmp/release/environment.py "$FOLDER"
leave_tree "$root"
mv "$root$FOLDER" "$OUT/root"
tar -C "$OUT/root" --numeric-owner --use-compress-program 'gzip -1' -cf "$OUT/release.tar.gz" .
