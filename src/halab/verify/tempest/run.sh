#!/bin/sh
# Starts runner.py in a tree in memory that goes with this script's namespaces. In: IMAGES (the checkout's images/), TREE
# (a folder), ROOT (an empty folder), GIVEN (a folder with ca.pem, hosts and runner.py), LOG (a file), CONCURRENCY; on
# stdin tempest.conf, which has a password, until a line "."; then runner.py's input.
set -eu
# shellcheck source=../../../../images/tree.sh
. "$IMAGES/tree.sh"
mount -t tmpfs -o mode=0755 tmpfs "$ROOT"
# Half of it is there for apt, and for languages that nobody reads here.
tar -C "$TREE" --exclude=./var/cache --exclude=./var/lib/apt --exclude=./dev/* --exclude=./usr/lib/locale/locale-archive -cf - . |
	tar -C "$ROOT" --numeric-owner -xpf -
enter_tree "$ROOT"
(umask 077 && while IFS= read -r line && [ "$line" != . ]; do printf '%s\n' "$line"; done >"$ROOT/run/tempest.conf")
: >"$ROOT/run/tempest.log"
mount --bind "$LOG" "$ROOT/run/tempest.log"
cp "$GIVEN"/* "$ROOT/run/"
cp "$GIVEN/hosts" "$ROOT/etc/hosts"
# One of tempest's clients ignores the configured CA.
in_tree "$ROOT" env --chdir=/tmp --unset=http_proxy --unset=https_proxy SSL_CERT_FILE=/run/ca.pem \
	python3 /run/runner.py /run/tempest.conf /run/tempest.log "$CONCURRENCY"
