# shellcheck shell=bash
# Ends the pause of fencing that a failed replace left, on another member of the cluster. OFF: the node, if it is off.
set -eu
if [ "$(crm_attribute --type crm_config --name stonith-enabled --query --quiet --default true)" = false ]; then
    # Fencing a node without a VM would fail, and block the cluster.
    [ -z "$OFF" ] || stonith_admin --confirm "$OFF" >&2 || :
    crm_attribute --type crm_config --name stonith-enabled --update true
    printf 'resumed\n'
fi
