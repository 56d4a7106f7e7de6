#!/bin/bash
# FILE: fails unless a cluster of one starts with that file's provider options, without its addresses and certificates.
set -euo pipefail
common=(--no-defaults --user=root --datadir=/tmp/data --socket=/tmp/socket)
[ -d /tmp/data ] || mariadb-install-db "${common[@]}" >/dev/null
options=$(sed -n 's/^wsrep_provider_options = //p' "$1" | tr -d '"' | tr ';' '\n' | grep -Ev '^(socket|gmcast.listen)')
rm -f /tmp/data/grastate.dat /tmp/data/gvwstate.dat
mariadbd "${common[@]}" --skip-networking --binlog-format=row --wsrep-on --wsrep-new-cluster \
    --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm:// --wsrep-node-address=127.0.0.1 \
    --wsrep-provider-options="${options//$'\n'/;};gmcast.listen_addr=tcp://127.0.0.1:4567" 2>/tmp/log &
server=$!
until mariadb --no-defaults --socket=/tmp/socket -e 'DO 1' 2>/dev/null; do
    if ! kill -0 $server 2>/dev/null; then
        grep ERROR /tmp/log | head -n 3
        exit 1
    fi
    sleep 0.2
done
kill -KILL $server
wait $server 2>/dev/null || :
