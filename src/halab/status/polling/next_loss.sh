# shellcheck shell=bash disable=SC2329
# What gather.sh asks a cluster's member about the next loss. SIMULATE and FENCE_DEVICES (ids) come as exports.

# The cluster as Pacemaker's scheduler would leave it after the loss of this member.
after_own_loss() {
    local result
    result=$(mktemp --tmpdir=/run) || return
    if timeout -k 1 "$TIMEOUT" crm_simulate --quiet --live-check --simulate "--node-fail=$HOSTNAME" "--save-output=$result" &>/dev/null; then
        section "after loss"
        CIB_file=$result crm_mon -1 --inactive --output-as=xml
    fi
    rm -f "$result"
}

# The request of Pacemaker's own monitor, with the device's parameters as the CIB has them. The agent has the
# daemon's port for some milliseconds; another that needs it meanwhile waits for it, as this one does.
fence_daemons() {
    local resources device port key listed
    resources=$(timeout -k 1 "$TIMEOUT" cibadmin --query --scope resources 2>/dev/null) || return
    for device in $FENCE_DEVICES; do
        [[ $resources =~ \"$device-params-ipport\"[^\>]*\ value=\"([0-9]+) ]] || continue
        port=${BASH_REMATCH[1]}
        [[ $resources =~ \"$device-params-key_file\"[^\>]*\ value=\"([^\"]+) ]] || continue
        key=${BASH_REMATCH[1]}
        listed=$(timeout -k 1 "$((TIMEOUT + 1))" fence_xvm -o list -r 2 -t "$TIMEOUT" -p "$port" -k "$key" 2>/dev/null) || listed=
        section "fence $device"
        printf '%s\n' "$listed"
    done
}
