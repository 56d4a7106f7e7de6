#!/bin/bash
# rabbitmq_watch.sh SECONDS [AGENT]: looks after a RabbitMQ member that no Pacemaker monitors. It kills a member that stays
# outside its cluster, and AGENT kills one that hangs; systemd then restarts it.
#
# RabbitMQ's autoheal does not always bring back a member that was frozen. Its winner may miss that the loser has stopped,
# and its leader ignores a split of which its own Mnesia has not heard (rabbit_autoheal.erl). A restart ends both.
unit=rabbitmq-server.service
data=${HALAB_RABBITMQ_DATA:-/var/lib/rabbitmq/mnesia/rabbit@$HOSTNAME}
export port=${HALAB_AMQP_PORT:-5672} cluster_port=${HALAB_CLUSTER_PORT:-25672}
# A member that has paused, or has lost an autoheal, gets so many looks to return by itself.
LOOKS=3

# names_in FILE ARRAY: the members in one of the records that RabbitMQ rewrites at every change, each once.
names_in() {
    local -n names=$2
    local text=''
    names=()
    { IFS= read -rd '' text <"$1"; } 2>/dev/null
    while [[ $text =~ rabbit@([a-z0-9.-]+)(.*) ]]; do
        [[ " ${names[*]} " == *" ${BASH_REMATCH[1]} "* ]] || names+=("${BASH_REMATCH[1]}")
        text=${BASH_REMATCH[2]}
    done
}

# An open port says too little: the kernel of a frozen peer still accepts connections.
serves() { # PEER
    local first
    : <>"/dev/tcp/$1/$cluster_port" && exec 5<>"/dev/tcp/$1/$port" || return
    printf 'AMQP\x00\x00\x09\x01' >&5
    IFS= read -r -N 1 first <&5
    [ "$first" = $'\x01' ]
}
export -f serves

# shellcheck disable=SC2016
serves_within_a_second() { timeout 1 bash -c 'serves "$0"' "$1" 2>/dev/null; }

# Whether this member counts only a minority as running, while a majority serves and is in its reach. Only then is a
# restart sure to join that majority, and not to found a cluster of its own.
is_outside() {
    local members running member serving=0
    names_in "$data/cluster_nodes.config" members
    names_in "$data/nodes_running_at_shutdown" running
    ((2 * ${#running[@]} < ${#members[@]})) || return
    for member in "${members[@]}"; do
        if [[ $member != "$HOSTNAME" && " ${running[*]} " != *" $member "* ]] && serves_within_a_second "$member"; then
            ((serving += 1))
        fi
    done
    ((2 * serving > ${#members[@]})) && [ "$(systemctl show -P ActiveState "$unit")" = active ]
}

looks_outside=0
while sleep "${1:?}"; do
    [ -z "${2:-}" ] || "$2" monitor 2>&1 | grep 'was killed'
    if is_outside; then ((looks_outside += 1)); else looks_outside=0; fi
    if ((looks_outside == LOOKS)); then
        systemctl kill --signal=KILL "$unit"
        echo "RabbitMQ has stayed outside its cluster, whose majority serves, and was killed"
        looks_outside=0
    fi
done
