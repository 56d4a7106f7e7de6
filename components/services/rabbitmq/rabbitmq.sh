# shellcheck shell=bash
# RabbitMQ on one node. configure: MEMBER (the one whose rebuild undoes it), PEERS (name/address ...), PORT, WATCH (the
# unit that stands in for Pacemaker), WATCHED (its script, or ""); ready: MEMBERS (name/address ...), PORT, ACCOUNT (the
# operator's user; its password is the secret RABBITMQ_HALAB), CLONE (the resource, if Pacemaker runs it); refresh:
# MEMBERS (this one), PORT, CLONE.

COOKIE=/var/lib/rabbitmq/.erlang.cookie
RECORD=/var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME/cluster_nodes.config
# There if this node has joined a cluster that was at work.
LATE=$HALAB_DIR/rabbitmq-joined-late

configure() {
    secret RABBITMQ_COOKIE | put_file "$COOKIE" rabbitmq rabbitmq 0400
    reload_units
    converge_unit epmd.socket /etc/systemd/system/epmd.socket.d/halab.conf
    converge_if "$WATCHED" "$WATCH" "/etc/systemd/system/$WATCH" "$WATCHED"
    if [ ! -e "$RECORD" ]; then
        be_forgotten
    elif ! systemctl is-active --quiet rabbitmq-server.service; then
        rejoin_if_forgotten
    fi
    say "rabbitmq: configured"
}

# A rebuild that was interrupted leaves a node with its old disk, which the cluster has forgotten and now refuses. It joins
# as an empty member; its data is kept beside the new.
rejoin_if_forgotten() {
    local peer known='' data=${RECORD%/*/*}
    for peer in $PEERS; do
        (speaks_amqp "${peer##*/}") || continue
        known=$(rabbitmqctl --quiet --node "rabbit@${peer%%/*}" eval \
            "lists:member('rabbit@$HOSTNAME', rabbit_nodes:list_members()).") || return 0
        [ "$known" = false ] || return 0
    done
    [ -n "$known" ] || return 0
    systemctl stop rabbitmq-server.service
    mv "$data" "$data.$(date -u +%Y%m%dT%H%M%S)"
    : >"$LATE"
}

# A node that was never in a cluster, or lost its disk: a cluster refuses one that it remembers, so it is to forget it.
# One that is new is not known there, and in a cloud that is new nobody answers.
be_forgotten() {
    local peer
    for peer in $PEERS; do
        if (speaks_amqp "${peer##*/}"); then
            : >"$LATE"
            rabbitmqctl --node "rabbit@${peer%%/*}" forget_cluster_node "rabbit@$HOSTNAME" ||
                printf '%s did not know this node\n' "${peer%%/*}"
            return 0
        fi
    done
}

# MEMBER is about to be rebuilt, empty; where Pacemaker rules, it stands by and its RabbitMQ is stopped by now. Best
# effort: in a cluster that goes as a whole nobody needs to forget anybody.
configure_down() {
    if (speaks_amqp "$MEMBER"); then
        rabbitmqctl --node "rabbit@$MEMBER" stop_app || printf 'rabbit@%s does not stop\n' "$MEMBER"
    fi
    if rabbitmqctl forget_cluster_node "rabbit@$MEMBER"; then
        say "rabbitmq: $MEMBER is forgotten"
    else
        say "rabbitmq: $MEMBER is not forgotten; see $HALAB_LOG/$HALAB_STEP.log"
    fi
}

# Only a member's very first start asks for peers: who joins or leaves later is no reason to restart all others at once.
lasting() {
    generated /etc/rabbitmq/rabbitmq.conf |
        grep -Ev '^(cluster_formation\.classic_config\.nodes|cluster_partition_handling\..*\.nodes|quorum_queue\..*target_group_size)'
}

# All members take this step at once, so a member that runs is left to `refresh`.
start() {
    if systemctl is-active --quiet rabbitmq-server.service && has_started rabbitmq-server.service; then
        _record unit rabbitmq-server.service
        _record reader rabbitmq-server.service restart /etc/rabbitmq/rabbitmq-env.conf "$COOKIE"
        systemctl --no-reload enable --quiet rabbitmq-server.service
    else
        converge_unit rabbitmq-server.service <(lasting) /etc/rabbitmq/rabbitmq-env.conf "$COOKIE"
    fi
    say "rabbitmq: running"
}

restart() {
    if [ -n "$CLONE" ]; then
        restart_instance "$CLONE"
    else
        systemctl restart rabbitmq-server.service || fail "RabbitMQ did not restart; see journalctl -u rabbitmq-server"
    fi
    member
}

refresh() {
    local sum
    sum=$(cat <(lasting) /etc/rabbitmq/rabbitmq-env.conf "$COOKIE" | sha256sum)
    if_changed rabbitmq-server.service "$sum" restart
    say "rabbitmq: runs with its present files"
}

# An AMQP listener answers the protocol header with a method frame, whose first octet is 1.
speaks_amqp() {
    local first=''
    exec 5<>"/dev/tcp/$1/$PORT" || return 1
    printf 'AMQP\x00\x00\x09\x01' >&5
    IFS= read -r -N 1 -t 20 first <&5
    [ "$first" = $'\x01' ]
}

# RabbitMQ's own record of who is in the cluster and who of them runs; it rewrites both files at every change.
recorded() {
    local member data=/var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME file
    for file in cluster_nodes.config nodes_running_at_shutdown; do
        for member in $MEMBERS; do
            grep -q "rabbit@${member%%/*}\b" "$data/$file" || {
                printf '%s does not name %s\n' "$file" "${member%%/*}"
                return 1
            }
        done
    done
}

listening() {
    local member
    for member in $MEMBERS; do
        retry_until 1800 "AMQP at $member" speaks_amqp "${member##*/}"
    done
}

# Whoever asks may have been rebuilt itself, and still be joining.
joined() { retry_until 1800 "one RabbitMQ cluster with $MEMBERS" recorded; }

evaluate() { rabbitmqctl --quiet --node "$1" eval "$2" || fail "$1 does not answer; see $HALAB_LOG/$HALAB_STEP.log"; }

# The first of MEMBERS that is not in this node's cluster.
outsider() {
    local member
    for member in $MEMBERS; do
        grep -q "rabbit@${member%%/*}\b" "$RECORD" || {
            printf 'rabbit@%s\n' "${member%%/*}"
            return 0
        }
    done
    return 1
}

# Peer discovery is a race: a member whose peers miss it once founds a second cluster, and stays there. A member that
# listens has ended its discovery. The smaller cluster joins the larger one, member by member.
unite() {
    local other own=rabbit@$HOSTNAME size='length(rabbit_nodes:list_members()).' ours theirs _
    for _ in $MEMBERS; do
        other=$(outsider) || return 0
        ours=$(evaluate "$own" "$size")
        theirs=$(evaluate "$other" "$size")
        if ((ours < theirs)); then join "$own" "$other"; else join "$other" "$own"; fi
    done
}

# join NODE MEMBER: it erases NODE's data, and restarts its listener, which Pacemaker would take for a failure.
join() (
    local queues maintenance=(crm_resource --resource "$CLONE" --meta)
    queues=$(evaluate "$1" 'rabbit_amqqueue:count().')
    [ "$queues" = 0 ] ||
        fail "$1 and $2 are in two clusters, and a join would erase $queues queues; run ./halab replace ${1#rabbit@}"
    if [ -n "$CLONE" ]; then
        trap '"${maintenance[@]}" --delete-parameter maintenance' EXIT
        "${maintenance[@]}" --set-parameter maintenance --parameter-value true
    fi
    rabbitmqctl --node "$1" join_cluster "$2" || fail "$1 did not join $2; see $HALAB_LOG/$HALAB_STEP.log"
    say "rabbitmq: $1 had founded a second cluster, and has joined $2"
)

# Whether ACCOUNT may enter, asked over AMQP: rabbitmqctl takes an emulated guest half a minute and more. All is said at
# once, up to the good-bye: StartOk, TuneOk, Open "/", Close. Who may enter has an OpenOk (10, 41) among the answers.
admitted() {
    local password answer frame member=${MEMBERS%% *}
    password=$(secret RABBITMQ_HALAB)
    printf -v answer '\\x%02x' $((2 + ${#ACCOUNT} + ${#password}))
    printf -v frame '\\x%02x' $((26 + ${#ACCOUNT} + ${#password}))
    exec 5<>"/dev/tcp/${member##*/}/$PORT" || return 1
    {
        printf 'AMQP\0\0\x09\x01\x01\0\0\0\0\0%b\0\x0a\0\x0b\0\0\0\0\x05PLAIN\0\0\0%b' "$frame" "$answer"
        printf '\0%s\0%s\x05en_US\xce' "$ACCOUNT" "$password"
        printf '\x01\0\0\0\0\0\x0c\0\x0a\0\x1f\x07\xff\0\x02\0\0\0\0\xce\x01\0\0\0\0\0\x08\0\x0a\0\x28\x01/\0\0\xce'
        printf '\x01\0\0\0\0\0\x0b\0\x0a\0\x32\0\xc8\0\0\0\0\0\xce'
    } >&5
    # A frame ends with 0xce, and bash leaves out each zero.
    while IFS= LC_ALL=C read -r -t 60 -d $'\xce' answer <&5; do
        [[ $answer != *$'\x01\x05\x0a\x29' ]] || return 0
    done
    return 1
}

# A database whose first start did not come to its end has no user, and no later start makes one.
make_account() {
    secret RABBITMQ_HALAB | rabbitmqctl add_user "$ACCOUNT" || secret RABBITMQ_HALAB | rabbitmqctl change_password "$ACCOUNT" ||
        fail "rabbitmqctl add_user failed; see $HALAB_LOG/$HALAB_STEP.log"
    rabbitmqctl set_user_tags "$ACCOUNT" administrator
    rabbitmqctl set_permissions "$ACCOUNT" '.*' '.*' '.*'
    say "rabbitmq: the user $ACCOUNT is made"
}

# Members on record that nobody lists any more.
left() {
    local member
    grep -o 'rabbit@[a-z0-9-]*' "$RECORD" | sort -u | while read -r member; do
        [[ " $MEMBERS" == *" ${member#rabbit@}/"* ]] || printf '%s\n' "$member"
    done
}

# forget NODE: one that still runs is stopped first, through the connection that its cluster has with it, since its name
# leads nowhere any more.
forget() {
    rabbitmqctl forget_cluster_node "$1" && return
    rabbitmqctl eval "rpc:call('$1', rabbit, stop, [], 60000)." || printf '%s does not stop\n' "$1"
    rabbitmqctl forget_cluster_node "$1" || fail "$1 is not forgotten; see $HALAB_LOG/$HALAB_STEP.log"
}

# Members that ran before the cluster grew have read a smaller number in advanced.config, and fewer peers to pause without.
tell_of_growth() {
    local size
    size=$(wc -w <<<"$MEMBERS")
    ((size > 3)) || return 0
    rabbitmqctl eval "{_, []} = rpc:multicall(rabbit_nodes:list_members(), application, set_env,
        [rabbit, quorum_cluster_size, $size])." || fail "not every member gives a new queue $size replicas"
    rabbitmqctl eval "Members = rabbit_nodes:list_members(), Key = cluster_partition_handling,
        [ok = rpc:call(Node, application, set_env, [rabbit, Key, {pause_if_all_down, Members -- [Node], Recovery}])
        || Node <- Members, {ok, {pause_if_all_down, _, Recovery}} <- [rpc:call(Node, application, get_env, [rabbit, Key])]]." ||
        fail "not every member knows its $((size - 1)) peers; see $HALAB_LOG/$HALAB_STEP.log"
}

ready() {
    local member
    listening
    unite
    joined
    for member in $(left); do
        forget "$member"
    done
    tell_of_growth
    (admitted) || make_account
    say "rabbitmq: $(wc -w <<<"$MEMBERS") members in one cluster"
}

# replicated NODE: whether it has a replica of every queue, each in sync. A queue takes one new replica at a time, and
# refuses the others meanwhile. It may also still count on one that went with the node's former disk, and RabbitMQ's own
# list of its replicas may lag behind Raft's.
replicated() {
    local lacking
    lacking=$(rabbitmqctl --quiet eval "Node = '$1',
        Has = fun(Q) ->
            {ok, Members, {Name, _}} = ra:members_info(amqqueue:get_pid(Q)),
            rabbit_quorum_queue:repair_amqqueue_nodes(Q),
            Status = maps:get(voter_status, maps:get({Name, Node}, Members), #{}),
            case erpc:call(Node, ra_directory, uid_of, [quorum_queues, Name]) of
                undefined -> rabbit_quorum_queue:delete_member(Q, Node), false;
                _ -> maps:get(membership, Status, voter) =:= voter
            end
        end,
        length([Q || Q <- rabbit_amqqueue:list_by_type(quorum), (catch Has(Q)) =/= true]).") || return 1
    [ "$lacking" != 0 ] || return 0
    rabbitmq-queues grow "$1" all || true
    printf '%s queues lack it\n' "$lacking"
    return 1
}

# A member counts as joined when it has a replica of every queue: the next one may be rebuilt right after it.
member() {
    listening
    joined
    # Before a cloud's first queue there is nothing to ask, which takes an emulated guest half a minute.
    if [ -e "$LATE" ] || compgen -G "${RECORD%/*}/quorum/*/*/config" >/dev/null; then
        retry_until 900 "a replica of every queue on ${MEMBERS%%/*}" replicated "rabbit@${MEMBERS%%/*}"
    fi
    say "rabbitmq: ${MEMBERS%%/*} is in the cluster"
}
