# shellcheck shell=bash
# Ceph on one node. FSID, MONITORS (name=addresses ...), COUNT (nodes), OSD (this node's id); ready: POOLS, ACCOUNTS
# (a keyring).

DATA=/var/lib/ceph

ask() { timeout 120 ceph --connect-timeout 20 "$@"; }

converge() { converge_unit "$1.service" /etc/ceph/ceph.conf "/etc/systemd/system/$1.service"; }

# A daemon that runs keeps running: only `refresh` restarts it, on one node at a time.
run() {
    if has_started "$1.service" && systemctl is-active --quiet "$1"; then return; fi
    converge "$1"
}

# On a rebuilt node the new monitor finds the quorum of the others, and copies their store.
make_monitor() {
    local folder=$DATA/mon/ceph-$HOSTNAME monitor members=()
    [ ! -e "$folder/done" ] || return 0
    for monitor in $MONITORS; do members+=(--addv "${monitor%%=*}" "${monitor#*=}"); done
    rm -rf "$folder"
    monmaptool --create --clobber --fsid "$FSID" "${members[@]}" /run/ceph-monmap
    ceph-mon --mkfs --id "$HOSTNAME" --monmap /run/ceph-monmap --keyring /etc/ceph/halab-first.keyring
    chown -R ceph:ceph "$folder"
    : >"$folder/done"
}

make_manager() {
    local folder=$DATA/mgr/ceph-$HOSTNAME
    [ ! -s "$folder/keyring" ] || return 0
    install -d -m 0700 "$folder"
    ask auth get-or-create "mgr.$HOSTNAME" mon 'allow profile mgr' osd 'allow *' mds 'allow *' -o "$folder/keyring"
    chown -R ceph:ceph "$folder"
}

destroy_osd() { ask osd down "$OSD" && ask osd destroy "$OSD" --force --yes-i-really-mean-it; }

# On a rebuilt node the cluster still knows an OSD of this id, whose disk is gone.
make_osd() {
    local folder=$DATA/osd/ceph-$OSD known key uuid
    [ ! -e "$folder/done" ] || return 0
    known=$(ask osd ls)
    if grep -qx "$OSD" <<<"$known"; then retry_until 120 "the end of the former osd.$OSD" destroy_osd; fi
    rm -rf "$folder"
    install -d -m 0700 "$folder"
    key=$(ceph-authtool --gen-print-key)
    uuid=$(</proc/sys/kernel/random/uuid)
    printf '[osd.%s]\nkey = %s\n' "$OSD" "$key" >"$folder/keyring"
    printf '{"cephx_secret": "%s"}' "$key" | ask osd new "$uuid" "$OSD" -i -
    ceph-osd --mkfs --no-mon-config --id "$OSD" --osd-uuid "$uuid"
    chown -R ceph:ceph "$folder"
    : >"$folder/done"
}

clean() {
    { ask status --format json && echo && ask osd pool ls detail --format json; } |
        python3 -I /usr/local/lib/halab/ceph_clean.py "$COUNT"
}

configure() {
    reload_units
    make_monitor
    run ceph-mon
    say "ceph: the monitor is running"
}

start() {
    retry_until 300 "a quorum of the monitors" ask mon stat
    make_manager
    run ceph-mgr
    make_osd
    run ceph-osd
    say "ceph: the manager and osd.$OSD are running"
}

make_pool() {
    ask osd pool create "$1" 8
    ask osd pool application enable "$1" rbd
}

ready() {
    local pool
    # Clones of this format let their parent be deleted.
    ask osd set-require-min-compat-client mimic
    # The manager's Python modules do not load on Debian 13, whose PyO3 refuses subinterpreters. A timer purges the
    # trash in the place of rbd_support.
    ask health mute MGR_MODULE_DEPENDENCY --sticky
    ask auth import -i "$ACCOUNTS"
    for pool in $POOLS; do make_pool "$pool"; done
    retry_until 1500 "three copies of every object" clean
    say "ceph: $COUNT monitors and OSDs hold the pools $POOLS"
}

running_since() { systemctl show -P InvocationID ceph-mon ceph-mgr ceph-osd; }

refresh() {
    local unit before
    before=$(running_since)
    for unit in ceph-mon ceph-mgr ceph-osd; do converge $unit; done
    converge_unit halab-ceph-purge.timer /etc/systemd/system/halab-ceph-purge.timer
    # The managers report placement groups as clean until the OSDs' next report.
    [ "$before" = "$(running_since)" ] || sleep 15
    retry_until 7000 "three copies of every object" clean
    say "ceph: every object has $COUNT copies"
}
