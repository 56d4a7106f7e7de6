#!/bin/bash
# shutdown.sh drain|linger SECONDS: the first and the last thing that a backend's node does when it shuts down. SECONDS is
# the time in which every HAProxy notices a backend that fails its checks.
set -eu
[ "$(systemctl is-system-running)" = stopping ] || exit 0

case $1 in
    drain)
        # Galera's check fails from now on, so HAProxy sends its clients to another member while this one still works.
        : >"${HALAB_DRAINING:-/run/halab/draining}"
        while ((SECONDS <= $2)) && [ -n "$(ss -Htn state established 'sport = :3306')" ]; do
            sleep 0.2
        done
        ;;
    linger)
        # A closed port refuses a request at once, and HAProxy tries the next backend. A node that is gone makes it wait.
        sleep "$2"
        ;;
esac
