#!/bin/bash
# Pacemaker's alert agent for fencings; every member runs it, as hacluster. It passes a confirmed power-off on to
# survivor.py. With a `pause` the fence device only powers off, and the second half of a reboot follows here.
set -u
[[ ${CRM_alert_kind:-} == fencing && ${CRM_alert_rc:-} == 0 ]] || exit 0
# Only the description names the action.
[[ ${CRM_alert_desc:-} =~ ^Operation\ (off|reboot)\  ]] || exit 0
action=${BASH_REMATCH[1]} node=${CRM_alert_node:?} pipe=${HALAB_FENCED:-/run/halab-survivor/fenced}

# Opened for reading too, so that it never blocks.
if [ -p "$pipe" ]; then printf '%s\n' "$node" 1<>"$pipe"; fi

if [[ $action == reboot && -n ${pause:-} ]]; then
    # The survivors finish their failover before the victim's boot competes for the host.
    if [[ " ${evacuated:-} " == *" $node "* ]]; then pause=${evacuation:?}; fi
    sleep "$pause"
    PATH=$PATH:/usr/sbin exec stonith_admin --unfence "$node" --tag halab-power-on
fi
