# shellcheck shell=bash
# A node's own story: its steps' logs, its journal, its cluster. LINES_OF_EACH comes as an export.
set -u
part() {
    printf '\n===== %s\n' "$*"
    "$@" 2>&1 | tail -n "$LINES_OF_EACH"
}
part uptime
part systemctl --failed --no-pager --plain
for log in /var/log/halab/*.log; do
    [ -e "$log" ] && part cat "$log"
done
if command -v crm_mon >/dev/null && systemctl is-active --quiet pacemaker; then
    part timeout 20 crm_mon -1 --inactive --operations --failcounts
fi
for log in /var/log/pacemaker/*.log /var/log/corosync/*.log /var/log/mysql/*.log /var/log/rabbitmq/*.log \
    /var/log/keystone/*.log /var/log/glance/*.log /var/log/placement/*.log; do
    [ -f "$log" ] && part cat "$log"
done
part ip -brief address
# The previous boot holds the reason for a fencing. Older images keep no journal over a boot.
if journalctl --quiet --boot=-1 --lines=0 2>/dev/null; then
    part journalctl --boot=-1 --no-pager --lines "$LINES_OF_EACH"
fi
part journalctl --boot --no-pager --lines "$LINES_OF_EACH"
# Last, where a reader looks first: the units that have failed in this boot (the id of that message), and do not run.
for unit in $(journalctl --boot --output cat --output-fields UNIT MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c | sort -u); do
    systemctl is-active --quiet "$unit" || part journalctl --boot --no-pager --lines 30 --unit "$unit"
done
exit 0
