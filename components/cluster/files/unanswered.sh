#!/bin/bash
# Pacemaker's alert agent for a remote node whose monitor has failed; the member that had the connection runs it, as
# hacluster. Pacemaker itself only reconnects, and would fence after minutes, when every member's start has timed out.
# This agent fences as soon as the node has been silent for `seconds` while the cluster had quorum.
# Parameters: `remotes`, `seconds`, and for a member that is alone the `witnesses`, nodes outside the cluster.
set -u
node=${CRM_alert_rsc:-}
[[ ${CRM_alert_task:-} == monitor && " ${remotes:-} " == *" $node "* ]] || exit 0
# A probe has no interval, and a cancelled monitor has the status 1.
[[ ${CRM_alert_interval:-0} != 0 && ${CRM_alert_rc:-0} != 0 && ${CRM_alert_status:-0} != 1 ]] || exit 0

PATH=$PATH:/usr/sbin
ATTEMPTS=3
attempt_seconds=${HALAB_ATTEMPT:-$((${seconds:?} / ATTEMPTS))}
failed_at=$EPOCHSECONDS

say() { logger --tag halab-unanswered -- "$node $*"; }

in_cib() { cibadmin --query --xpath "$1" >/dev/null 2>&1; }
is_fenced() { in_cib "/cib/status/node_state[@uname='$node'][@node_fenced>0]"; }
is_reconnected() {
    in_cib "//lrm_rsc_op[@id='${node}_last_0'][@operation='start'][@rc-code='0'][@last-rc-change>=$failed_at]"
}

# pacemaker_remoted closes a connection that does not begin with TLS. One that hangs only accepts it.
answers() {
    # shellcheck disable=SC2016
    timeout "$attempt_seconds" bash -c 'exec 3<>"/dev/tcp/$0/$1" || exit; echo halab >&3; cat <&3; true' \
        "$node" "${HALAB_REMOTE_PORT:-3121}" >/dev/null 2>&1
}

# A member that is alone always has quorum, even without a network. hacluster may not ping, so it knocks at SSH.
has_network() {
    local witness
    for witness in ${witnesses:-}; do
        if timeout 1 bash -c "</dev/tcp/$witness/${HALAB_WITNESS_PORT:-22}" 2>/dev/null; then return 0; fi
    done
    [[ -z ${witnesses:-} ]]
}

property() { crm_attribute --type crm_config --name "$1" --query --quiet --default "$2"; }

# Fencing pauses while a node is rebuilt, and the pause may end before that node's silence is counted up.
was_enabled=$(property stonith-enabled true)

# The same switches that would keep Pacemaker from fencing.
may_fence() {
    local state
    [[ $was_enabled != false ]] || return
    state=$(crm_mon -1 --inactive --output-as=xml) || return
    [[ $state == *'stonith-enabled="true"'* ]] && grep -Eq "<resource id=\"$node\" .* managed=\"true\"" <<<"$state"
}

spare() {
    say "answers again, and is not fenced"
    # Pacemaker keeps this count until a fencing, and at its threshold on every member it would fence.
    exec attrd_updater --name "fail-count-$node#monitor_$CRM_alert_interval" --delete
}

fence() {
    local action=--reboot
    [[ $(property stonith-action reboot) == reboot ]] || action=--fence
    say "has not answered for $seconds s, and is fenced"
    stonith_admin "$action" "$node" --tag halab-unanswered
}

silent=0
# It ends with Pacemaker's controller, since a shutdown waits for alerts.
while quorate=$(crm_node --quorum 2>/dev/null); do
    sleep "$attempt_seconds" &
    if answers; then
        [[ $quorate != 1 ]] || spare
        silent=0
    elif [[ $quorate == 1 && $(crm_node --quorum) == 1 ]] && has_network; then
        ((silent += 1))
    else
        silent=0
    fi
    wait
    if is_fenced; then exit 0; fi
    if is_reconnected; then
        # The network may have returned just after the last question.
        if [[ $quorate == 1 ]] && answers; then spare; fi
        exit 0
    fi
    if ((silent >= ATTEMPTS)); then
        may_fence || exit 0
        fence && exit 0
        silent=0
    fi
done
