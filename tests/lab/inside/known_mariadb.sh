#!/bin/bash
# Prints MariaDB's options and then Galera's, as src/halab/admission/native has them. It runs in an image's tree.
set -euo pipefail
data=/tmp/data
common=(--no-defaults --user=root "--datadir=$data" --socket=/tmp/socket)
mariadb-install-db "${common[@]}" >/dev/null
mariadbd "${common[@]}" --skip-networking --log-error=/tmp/log --binlog-format=row --wsrep-on --wsrep-new-cluster \
    --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm:// --wsrep-node-address=127.0.0.1 \
    --wsrep-provider-options='gcache.size=1M;gmcast.listen_addr=tcp://127.0.0.1:4567' >/dev/null 2>&1 &
ask() { mariadb --no-defaults --socket=/tmp/socket -NBe "$1"; }
for _ in $(seq 300); do
    ask 'DO 1' 2>/dev/null && break
    sleep 0.2
done

echo '[mariadb]'
ask "SELECT CONCAT(LOWER(variable_name), ' ', CASE
        WHEN variable_type = 'BOOLEAN' THEN 'switch'
        WHEN variable_type LIKE '%INT%' THEN CONCAT('whole ', numeric_min_value, ' ', numeric_max_value)
        WHEN variable_type = 'DOUBLE' THEN CONCAT('number ', numeric_min_value, ' ', numeric_max_value)
        WHEN variable_type = 'ENUM' THEN CONCAT('words ', REPLACE(enum_value_list, ',', ' '))
        ELSE 'text' END)
    FROM information_schema.system_variables
    WHERE command_line_argument IS NOT NULL AND variable_name NOT RLIKE '^wsrep_provider_(?!options)' ORDER BY 1"

printf '\n[galera]\n'
ask 'SELECT @@wsrep_provider_options' | tr ';' '\n' | sed -En '
    s/^ *(\S+) = (true|false|yes|no|on|off)$/\1 switch/Ip
    s/^ *(\S+) = PT?[0-9][0-9.DHMST]*$/\1 duration/p
    s/^ *(\S+) = -?[0-9]+(\.[0-9]+)?$/\1 whole/p'
