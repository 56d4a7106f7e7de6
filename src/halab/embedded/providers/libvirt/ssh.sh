#!/bin/sh
# ssh to a lab host. Whatever the user's configuration says, it verifies the host's key and gives up on a silent host.
exec ssh -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=10 \
    -o ServerAliveInterval=5 -o ServerAliveCountMax=4 "$@"
