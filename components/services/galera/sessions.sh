# shellcheck shell=bash
# Prints the user of each session of this node's MariaDB, but not of a session whose client has stopped acknowledging.
# After a cut link, such a session outlives its client until the next retransmission, which may be two minutes away.

silent_clients=$(ss --tcp --numeric --options --no-header state established '( sport = :3306 )' |
    awk '/timer:\(on,[^,]*,[1-9]/ { printf " %s", $4 }')
mysql -N -B -e 'SELECT USER, HOST FROM information_schema.PROCESSLIST' |
    awk -F '\t' -v silent="$silent_clients " '$2 == "" || !index(silent, " " $2 " ") { print $1 }'
