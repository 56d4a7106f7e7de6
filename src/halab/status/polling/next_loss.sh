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

# The device's monitor, by way of the fencer, which runs one agent at a time. An agent of our own would listen on the
# same port as that of a fencing in this moment, and make it fail.
fence_daemons() {
    local device registered
    # A fencer that is away, or lacks the device, can say nothing about the daemon.
    registered=$(timeout -k 1 "$TIMEOUT" stonith_admin --list-registered 2>/dev/null) || return
    for device in $FENCE_DEVICES; do
        grep -qx " *$device" <<<"$registered" || continue
        section "fence $device"
        timeout -k 1 "$TIMEOUT" stonith_admin --query "$device" --timeout $(((TIMEOUT + 1) / 2)) &>/dev/null && echo answers
    done
}
