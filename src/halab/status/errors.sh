# shellcheck shell=bash
# The recent log of each of UNITS, in sections that begin with "== name". Every entry begins with its time in seconds.
set -u
printf '== now\n%s\n' "$EPOCHSECONDS"
for unit in $UNITS; do
    printf '== unit %s\n' "$unit"
    journalctl --boot --unit "$unit" --lines 300 --output short-unix --no-hostname --quiet --all --no-pager
    if [ "$unit" = mariadb ]; then
        # Pacemaker runs the server outside its unit.
        printf '== error.log\n'
        tail -n 2000 /var/log/mysql/error.log 2>/dev/null |
            grep -E 'ERROR|Starting MariaDB|ready for connections|Normal shutdown' | sed 's/^/ /'
    fi
done
