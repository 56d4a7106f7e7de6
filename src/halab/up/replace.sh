# shellcheck shell=bash
# Ends the pause of fencing that a failed replace left, on another member of the cluster.
# NODE: the replaced node; OFF: "yes" if its VM is off or absent.
set -eu
# Without this mark the next up would take the standby for the operator's (components/cluster/pacemaker.sh).
if [ "$(crm_attribute --node "$NODE" --name standby --query --quiet --default off)" = on ]; then
    crm_attribute --node "$NODE" --name halab-rebuilt --update true
fi
if [ "$(crm_attribute --type crm_config --name stonith-enabled --query --quiet --default true)" = false ]; then
    # Fencing a node without a VM would fail, and block the cluster.
    [ -z "$OFF" ] || stonith_admin --confirm "$NODE" >&2 || :
    crm_attribute --type crm_config --name stonith-enabled --update true
    printf 'resumed\n'
fi
