# shellcheck shell=bash
# The end of the log of UNIT, in this boot. UNIT and LINES_OF_EACH come as exports. Exit code 3: there is no such unit.
set -u
[ "$(systemctl show --property LoadState --value -- "$UNIT")" != not-found ] || exit 3
journalctl --boot --no-pager --quiet --unit "$UNIT" --lines "$LINES_OF_EACH"
if [ "${UNIT%.service}" = mariadb ] && [ -s /var/log/mysql/error.log ]; then
    # Pacemaker runs the server outside its unit.
    tail -n "$LINES_OF_EACH" /var/log/mysql/error.log
    # Galera writes so much at each start that the reason for the last failure is seldom among those lines.
    printf '\n===== the last errors in /var/log/mysql/error.log\n'
    grep -F '[ERROR]' /var/log/mysql/error.log | tail -n 20
fi
