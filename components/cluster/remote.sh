# shellcheck shell=bash
# pacemaker_remote on its node; joined, on a member: REMOTES.

configure() {
    secret_file PACEMAKER_AUTHKEY /etc/pacemaker/authkey root haclient 0640
    # At each start it makes itself a prime, for a key exchange that neither side then chooses (both have TLS 1.3). At the
    # default of 2048 bits an emulated guest takes two minutes for it.
    if [ -e /etc/halab/emulated ]; then
        put_file /etc/default/pacemaker root root 0644 'PCMK_dh_max_bits=1024'
    fi
    converge_unit pacemaker_remote.service /etc/pacemaker/authkey /etc/default/pacemaker
    say "pacemaker_remote: running"
}

online() {
    local state remote
    state=$(crm_mon -1 --include=nodes,resources --output-as=xml) || return 1
    for remote in $REMOTES; do
        if ! grep -Eq "<node name=\"$remote\".* online=\"true\"" <<<"$state"; then
            printf '%s is not online\n' "$remote"
            return 1
        fi
        if is_connecting "$remote" "$state"; then
            return 1
        fi
    done
}

joined() {
    retry_until 600 "remote nodes online: $REMOTES" online
    say "pacemaker_remote: $(wc -w <<<"$REMOTES") nodes joined"
}
