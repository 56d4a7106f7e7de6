#!/bin/bash
# Pacemaker's alert agent for fencings; every member runs it, as hacluster. It passes a confirmed power-off on to
# survivor.py. With a `pause` the fence device only powers off, and the second half of a reboot follows here.
set -u
[[ ${CRM_alert_kind:-} == fencing && ${CRM_alert_rc:-} == 0 ]] || exit 0
# Only the description names the action.
[[ ${CRM_alert_desc:-} =~ ^Operation\ (off|on|reboot)\  ]] || exit 0
action=${BASH_REMATCH[1]} node=${CRM_alert_node:?} pipe=${HALAB_FENCED:-/run/halab-survivor/fenced}

# Exists while the node waits for its power-on.
due=${HALAB_DUE:-/run/crm}/halab-power-on-$node
rm -f "$due"
[[ $action != on ]] || exit 0

# Opened for reading too, so that it never blocks.
if [ -p "$pipe" ]; then printf '%s\n' "$node" 1<>"$pipe"; fi

if [[ $action == reboot && -n ${pause:-} ]]; then
    # The survivors finish their failover before the victim's boot competes for the host.
    if [[ " ${evacuated:-} " == *" $node "* ]]; then pause=${evacuation:?}; fi
    # Pacemaker 3.0's fencer can crash when it merges simultaneous requests. So the members take turns, and a later
    # member steps in only if no power-on has been confirmed. During an upgrade, the CIB may not name a `turn` yet.
    for member in ${members:-}; do
        [[ $member != "${HOSTNAME%%.*}" ]] || break
        [[ $member == "$node" ]] || ((pause += ${turn:-5}))
    done
    echo $$ >"$due"
    sleep "$pause"
    grep -qsx $$ "$due" || exit 0
    PATH=$PATH:/usr/sbin exec stonith_admin --unfence "$node" --tag halab-power-on
fi
