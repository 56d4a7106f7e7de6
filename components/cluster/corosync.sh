# shellcheck shell=bash
# A full member: corosync's ring, Pacemaker on it. configure: FENCE_KEY_FILE; start: INITIAL_CIB.

IPADDR2=/usr/lib/ocf/resource.d/heartbeat/IPaddr2
SOCKETS=/proc/net/unix

# Whether corosync runs with the members that its file names.
same_members() {
    diff <(corosync-cmapctl | sed -n 's/^nodelist\.node\.[0-9]*\.name (str) = //p' | sort) \
        <(sed -n 's/^ *name: //p' /etc/corosync/corosync.conf | sort)
}

# What an idle member costs an emulated guest is its wakes. pacemakerd looks at each of its daemons every few seconds by a
# connection of its own, dear where it is of shared memory. corosync's threads look at their clocks 35 times a second, and
# only those of a process that is not real-time can be late, and so do it together; without it corosync takes nice -20.
spare_emulated() {
    put_file /etc/default/pacemaker root root 0644 'PCMK_ipc_type=socket'
    put_file /etc/systemd/system/corosync.service.d/emulated.conf root root 0644 \
        $'[Service]\nRestrictRealtime=yes\nTimerSlackNSec=150ms\n'
    put_file /etc/systemd/system/pacemaker.service.d/emulated.conf root root 0644 \
        $'[Unit]\nWants=pacemaker-patience.service\n[Service]\nTimerSlackNSec=150ms\n'
    if [ ! -L "$IPADDR2" ]; then
        dpkg-divert --local --rename --divert /usr/local/lib/halab/IPaddr2 --add "$IPADDR2"
        ln -s /usr/local/lib/halab/vip.ocf "$IPADDR2"
    fi
}

configure() {
    secret_file COROSYNC_AUTHKEY /etc/corosync/authkey root root 0400
    secret_file PACEMAKER_AUTHKEY /etc/pacemaker/authkey root haclient 0640
    secret_file FENCE_KEY "$FENCE_KEY_FILE" root root 0600
    if [ -e /etc/halab/emulated ]; then
        spare_emulated
    fi
    reload_units
    say "corosync and pacemaker: configured"
}

# On a starved host, Pacemaker's controller may need the attribute manager before that listens. Pacemaker then stops
# for good, and corosync with it.
pacemaker_runs() {
    systemctl is-active --quiet pacemaker || systemctl start corosync pacemaker
    grep -q ' @attrd' "$SOCKETS" && pgrep -x pacemaker-contr >/dev/null
}

start() {
    local cib=/var/lib/pacemaker/cib/cib.xml
    # A running ring takes changed timers without losing a member; only the key needs a restart. Other members are the
    # push's to take in and to let go: all nodes read their files at once then, and each has its own by that time.
    if systemctl is-active --quiet corosync && same_members; then
        corosync-cfgtool -R || fail "corosync refused its configuration; see /var/log/corosync/corosync.log"
    fi
    converge_unit corosync.service /etc/corosync/authkey
    if [ ! -e "$cib" ]; then
        install -m 0600 -o hacluster -g haclient "$INITIAL_CIB" "$cib"
    fi
    converge_unit pacemaker.service /etc/pacemaker/authkey /etc/default/pacemaker
    retry_until 500 "Pacemaker's controller and attribute manager" pacemaker_runs
    say "corosync and pacemaker: running"
}
