#!/bin/bash
# shutdown.sh SECONDS: the first thing that a backend's node does when it shuts down. The checks of Galera and the APIs
# fail from now on, and the services keep working for the SECONDS that every HAProxy needs to send its clients elsewhere.
# Meanwhile Pacemaker moves the node's VIPs (cib.py).
set -eu
[ "$(systemctl is-system-running)" = stopping ] || exit 0
install -D -m 0644 /dev/null "${HALAB_DRAINING:-/run/halab/draining}"
if systemctl is-active --quiet pacemaker; then
    timeout 10 attrd_updater --name halab-draining --update true || :
fi
sleep "$1"
