# shellcheck shell=bash
# OVN's databases and northd on one node. PEM, CA (files), FOLDER, ELECTION (ms), RAFT (database/port ...), PORT (the
# northbound database's), MEMBERS (addresses); start: ADDRESS, FIRST; ready: BFD (option=value ...).

CONTROL=/run/ovn/ovn-databases.ctl

configure() {
    ovn_pem
    reload_units
    say "ovn: configured"
}

# serves ADDRESS NAME: a member of the database's cluster is there; one that only wants to join has no schema yet.
serves() {
    timeout 60 ovsdb-client --private-key="$PEM" --certificate="$PEM" --ca-cert="$CA" \
        get-schema-version "ssl:$1:$PORT" "$2" >/dev/null
}

elsewhere() {
    local member
    for member in $MEMBERS; do
        if [ "$member" != "$ADDRESS" ] && serves "$member" "$1"; then
            return 0
        fi
    done
    return 1
}

# make_database NAME PORT: a new cluster on the FIRST node unless there is one, else one more member.
make_database() {
    local file=$FOLDER/$1.db member others=() schema=/usr/share/ovn/ovn-nb.ovsschema
    [ ! -e "$file" ] || return 0
    [ "$1" = OVN_Northbound ] || schema=/usr/share/ovn/ovn-sb.ovsschema
    for member in $MEMBERS; do
        [ "$member" = "$ADDRESS" ] || others+=("ssl:$member:$2")
    done
    if [ -n "$FIRST" ] && ! elsewhere "$1"; then
        ovsdb-tool --election-timer="$ELECTION" create-cluster "$file" "$schema" "ssl:$ADDRESS:$2"
    else
        ovsdb-tool join-cluster "$file" "$1" "ssl:$ADDRESS:$2" "${others[@]}"
    fi
}

start() {
    local database
    mkdir -p "$FOLDER"
    for database in $RAFT; do
        make_database "${database%/*}" "${database#*/}"
    done
    converge_unit ovn-databases.service /etc/systemd/system/ovn-databases.service /etc/halab/ovn-databases.json "$PEM"
    converge_unit ovn-northd.service /etc/systemd/system/ovn-northd.service "$PEM"
    say "ovn: running"
}

status() { ovn-appctl -t "$CONTROL" cluster/status "$1"; }

# The members in a database's status, a line each: its id there, and its address and port. Not who is still being added.
members() { sed -n 's/^ *\([0-9a-f]\{4\}\) (.* at \(ssl:[0-9.:]*\)).*/\1 \2/p'; }

# complete NAME PORT: this node belongs to the cluster, which has a leader and all of MEMBERS.
complete() {
    local status there member
    status=$(status "$1") || return 1
    there=$(members <<<"$status")
    for member in $MEMBERS; do
        grep -q " ssl:$member:$2\$" <<<"$there" || {
            printf '%s is not in the cluster of %s\n' "$member" "$1"
            return 1
        }
    done
    grep -E '^(Status|Leader):' <<<"$status" | tr '\n' ' '
    grep -q '^Status: cluster member' <<<"$status" && grep -Eq '^Leader: (self|[0-9a-f]{4})' <<<"$status"
}

# forget NAME ADDRESS: the cluster goes on without the member.
forget() {
    local id place
    while read -r id place; do
        if [ "${place%:*}" = "ssl:$2" ]; then
            ovn-appctl -t "$CONTROL" cluster/kick "$1" "$id" || printf '%s stays in the cluster of %s\n' "$2" "$1"
        fi
    done < <(status "$1" | members)
}

joined() {
    local database
    for database in $RAFT; do
        retry_until 500 "one cluster of ${database%/*}" complete "${database%/*}" "${database#*/}"
    done
}

time_bfd() {
    local option words=(remove NB_Global . options bfd-min-rx bfd-min-tx bfd-mult)
    for option in $BFD; do words+=(-- set NB_Global . "options:$option"); done
    ovn-nbctl --timeout=60 --no-leader-only "${words[@]}"
}

ready() {
    local database id place
    joined
    retry_until 300 "the northbound database to take the timers of BFD" time_bfd
    for database in $RAFT; do
        while read -r id place; do
            place=${place#ssl:}
            [[ " $MEMBERS " == *" ${place%:*} "* ]] || forget "${database%/*}" "${place%:*}"
        done < <(status "${database%/*}" | members)
    done
    say "ovn: $(wc -w <<<"$MEMBERS") members hold both databases"
}

# retimed NAME: whether the cluster has the wanted election timer. Only its leader can change that, and at most double it.
retimed() {
    local status now
    status=$(status "$1") || return 1
    now=$(sed -n 's/^Election timer: \([0-9]*\).*/\1/p' <<<"$status")
    [ "$now" != "$ELECTION" ] && grep -q '^Leader: self' <<<"$status" || return 0
    ovn-appctl -t "$CONTROL" cluster/change-election-timer "$1" "$((ELECTION < 2 * now ? ELECTION : 2 * now))"
    return 1
}

member() {
    local database
    joined
    for database in $RAFT; do
        retry_until 120 "an election timer of $ELECTION ms in ${database%/*}" retimed "${database%/*}"
    done
    say "ovn: $MEMBERS is in the cluster"
}

# MEMBERS is about to be rebuilt: it comes back as another one.
member_down() {
    local database
    for database in $RAFT; do
        forget "${database%/*}" "$MEMBERS"
    done
    say "ovn: $MEMBERS is forgotten"
}
