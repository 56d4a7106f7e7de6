#!/bin/bash
# shutdown.sh SECONDS: the first thing that a backend's node does when it shuts down. The checks of Galera and the APIs
# fail from now on, and the services keep working for the SECONDS that every HAProxy needs to send its clients elsewhere.
set -eu
[ "$(systemctl is-system-running)" = stopping ] || exit 0
install -D -m 0644 /dev/null "${HALAB_DRAINING:-/run/halab/draining}"
sleep "$1"
