# shellcheck shell=bash
# Lists the data on a node, changing nothing. CHECKS: functions of this file or of a service's; MOUNTS: folders of the
# shared storage. A line of the answer has four fields: check, kind, name, version.
set -uo pipefail
DATA=/var/lib/mysql
SYSTEM="'mysql', 'information_schema', 'performance_schema', 'sys'"

item() { printf '%s\t%s\t%s\t%s\n' "$check" "$1" "$2" "${3:-}"; }

sql() { mysql --connect-timeout=30 -N -B -e "SET SESSION lock_wait_timeout = 30; $1" </dev/null; }

# Galera replicates the rows of InnoDB tables only, and nothing of a session with wsrep_on=OFF.
galera() {
    local found kind name sum
    found=$(sql "SELECT IF(engine = 'InnoDB', 'table', 'rows'),
            CONCAT(sys.quote_identifier(table_schema), '.', sys.quote_identifier(table_name))
        FROM information_schema.tables
        WHERE table_schema NOT IN ($SYSTEM) AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
        UNION ALL SELECT 'account', CONCAT(user, '@', host) FROM mysql.global_priv") || {
        table_files
        return 1
    }
    while IFS=$'\t' read -r kind name; do
        if [ "$kind" != rows ]; then
            item "$kind" "${name//\`/}"
        elif ! sum=$(sql "SELECT 'filled' FROM $name LIMIT 1; CHECKSUM TABLE $name"); then
            item rows "${name//\`/}" "unreadable on $HOSTNAME"
        elif [[ $sum == filled$'\n'* ]]; then
            item rows "${name//\`/}" "${sum##*$'\t'}"
        fi
    done <<<"$found"
}

# Without its server a table counts as filled by the size of its file. An empty Aria table has one page.
table_files() {
    local file
    find "$DATA" -mindepth 2 -maxdepth 2 ! -path "$DATA/mysql/*" ! -path "$DATA/sys/*" \
        \( \( -name '*.MYD' -o -name '*.CSV' -o -name '*.ARZ' \) -size +0c -o -name '*.MAD' -size +8192c \) -printf '%P\n' |
        while read -r file; do
            file=${file%.*}
            item rows "${file/\//.}" "unreadable on $HOSTNAME"
        done
}

# Every member knows all queues, also the durable ones of a member that is down. The version is "messages member...".
rabbitmq() {
    rabbitmqctl --quiet eval '
        Queues = maps:from_list([{amqqueue:get_name(Q), Q} || Q <- rabbit_amqqueue:list_durable() ++ rabbit_amqqueue:list()]),
        Show = fun({resource, Host, queue, Name}, Q) ->
            {Kind, Nodes} = case {amqqueue:get_type(Q), amqqueue:is_durable(Q)} of
                {rabbit_quorum_queue, _} -> {quorum, maps:get(nodes, amqqueue:get_type_state(Q))};
                {rabbit_stream_queue, _} -> {stream, maps:get(nodes, amqqueue:get_type_state(Q))};
                {_, true} -> {classic, [amqqueue:qnode(Q)]};
                {_, false} -> {transient, [amqqueue:qnode(Q)]}
            end,
            Messages = case length(Nodes) < 3 andalso (catch rabbit_amqqueue:info(Q, [messages])) of
                [{messages, Count}] when is_integer(Count) -> Count;
                _ -> unknown
            end,
            Label = << <<(max(C, 32))>> || <<C>> <= <<Name/binary, " in vhost ", Host/binary>> >>,
            Members = [[" ", lists:last(string:split(atom_to_list(Node), "@"))] || Node <- Nodes],
            io:format("rabbitmq\t~w\t~ts\t~w~s~n", [Kind, Label, Messages, Members])
        end,
        maps:foreach(Show, maps:filter(fun(_, Q) -> not is_pid(amqqueue:get_exclusive_owner(Q)) end, Queues)).' </dev/null
}

keystone() {
    local file
    for file in /etc/keystone/{fernet,credential}-keys/[0-9]*; do
        [ ! -f "$file" ] || item key "${file#/etc/keystone/}" "$(sha256sum <"$file")"
    done
}

redis() {
    local info
    info=$(REDISCLI_AUTH=$(sed -n 's/^REDIS_AUTH=//p' /etc/halab/secrets.env) redis-cli -h "$HOSTNAME" info </dev/null) &&
        [[ $info == *role:* ]] || return 1
    if [[ $info == *role:master* && $info != *state=online* && $info == *:keys=* ]]; then
        item keys "on $HOSTNAME, a master without a replica"
    fi
}

# Ceph answers EBUSY if some placement group would take no writes without the OSD.
osd() {
    local id=$((${HOSTNAME##*-} - 1))
    timeout 60 ceph osd ok-to-stop "$id" </dev/null >/dev/null
    case $? in
        0) ;;
        16) item copies "objects in Ceph, on osd.$id" ;;
        *) return 1 ;;
    esac
}

instances() {
    local domains domain file
    domains=$(virsh -c qemu:///system list --all --name </dev/null) || return 1
    for domain in $domains; do
        virsh -c qemu:///system --quiet domblklist "$domain" </dev/null | while read -r _ file; do
            if [ -f "$file" ] && [ "$(findmnt -no TARGET -T "$file" | tail -n 1)" = / ]; then
                item disk "$file of $domain on $HOSTNAME"
            fi
        done
    done
}

# A service whose mount is missing writes to the node's own disk.
mounts() {
    local folder
    for folder in $MOUNTS; do
        if [ -d "$folder" ] && [ "$(findmnt -no TARGET -T "$folder" | tail -n 1)" = / ] &&
            [ -n "$(find "$folder" -type f -size +0c -print -quit)" ]; then
            item folder "$folder on $HOSTNAME"
        fi
    done
}

for check in $CHECKS; do
    if "$check" 2>/dev/null; then item answered ''; fi
done
