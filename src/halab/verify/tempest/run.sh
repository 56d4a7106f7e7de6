#!/bin/sh
# Tempest's smoke tests, in a tree in memory that goes with this script's namespaces. In: IMAGES (the checkout's images/), TREE
# (a folder), ROOT (an empty folder), LOG (a file), CA (a certificate), HOSTS (text of hosts(5)), REPORT (report.py), TESTS and
# EXCEPT (regular expressions of tests); on stdin tempest.conf, which has a password. Out: a line of JSON for each test.
set -eu
# shellcheck source=../../../../images/tree.sh
. "$IMAGES/tree.sh"
mount -t tmpfs -o mode=0755 tmpfs "$ROOT"
# Half of it is there for apt, and for languages that nobody reads here.
tar -C "$TREE" --exclude=./var/cache --exclude=./var/lib/apt --exclude=./dev/* --exclude=./usr/lib/locale/locale-archive -cf - . |
	tar -C "$ROOT" --numeric-owner -xpf -
enter_tree "$ROOT"
(umask 077 && cat >"$ROOT/run/tempest.conf")
: >"$ROOT/run/tempest.log"
mount --bind "$LOG" "$ROOT/run/tempest.log"
cp "$CA" "$ROOT/run/ca.pem"
cp "$REPORT" "$ROOT/run/report.py"
printf '%s' "$HOSTS" >"$ROOT/etc/hosts"
# Each answer of a small cloud takes most of its processor: more at once would only wait for one another.
in_tree "$ROOT" env --chdir=/tmp bash -o pipefail -c 'tempest run --config-file /run/tempest.conf --subunit \
	--concurrency 2 --regex "($1).*smoke" --exclude-regex "$2" | python3 /run/report.py /run/tempest.log' bash "$TESTS" "$EXCEPT"
