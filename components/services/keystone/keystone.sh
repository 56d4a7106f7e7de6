# shellcheck shell=bash
# Keystone on one node, beyond what files/api.sh has. configure: PEERS (name=address of the other keystone nodes);
# bootstrap: DATABASE_HOST, NAMES (of passwords), QUERY (for the catalog); ready: LOGIN (user, project and secret).

KEYS=/etc/keystone
IDENTITY=/etc/halab/keystone_ssh
# A line of a peer's answer: repository, number and key.
KEY_LINE='^(fernet|credential)-keys/([0-9]+):([A-Za-z0-9_-]{43}=)$'

# Peers log in with a key that can run only the command that prints this node's key repositories. sshd reads
# authorized_keys2 by default; authorized_keys is cloud-init's.
share() {
    local command="cd $KEYS && grep -sH . fernet-keys/* credential-keys/*; echo end"
    secret_file KEYSTONE_SSH $IDENTITY root root 0600
    secret_file KEYSTONE_HOSTS $IDENTITY.hosts root root 0600
    put_file /root/.ssh/authorized_keys2 root root 0600 "restrict,command=\"$command\" $(ssh-keygen -y -f $IDENTITY)"$'\n'
    say "keystone: peers can ask for this node's keys"
}

has_keys() { compgen -G "$KEYS/$1-keys/+([0-9])" >/dev/null; }

ask_peer() {
    ssh -F none -T -n -i $IDENTITY -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=20 \
        -o ServerAliveInterval=10 -o StrictHostKeyChecking=yes -o UserKnownHostsFile=$IDENTITY.hosts \
        -o UpdateHostKeys=no -o HostKeyAlias="${1%=*}" "root@${1#*=}"
}

# newest_keys REPOSITORY ANSWER...: the lines `NUMBER KEY` of the answer whose repository was rotated most often.
newest_keys() {
    local name=$1 answer line keys best='' highest=-1 newer
    shift
    for answer; do
        keys='' newer=''
        while IFS= read -r line; do
            [[ $line =~ $KEY_LINE && ${BASH_REMATCH[1]} = "$name" ]] || continue
            keys+="${BASH_REMATCH[2]} ${BASH_REMATCH[3]}"$'\n'
            if ((10#${BASH_REMATCH[2]} > highest)); then highest=$((10#${BASH_REMATCH[2]})) newer=yes; fi
        done <<<"$answer"
        [ -z "$newer" ] || best=$keys
    done
    printf '%s' "$best"
}

# write_keys REPOSITORY LINES: in one rename, so that no peer copies a part. Not by put_file: from now on the keys are
# the operator's, who rotates them as keystone's user.
write_keys() (
    local folder=$KEYS/$1-keys number key
    umask 077
    rm -rf "$folder.halab" "$folder/0.tmp" && mkdir "$folder.halab" || return 1
    while read -r number key; do
        printf '%s' "$key" >"$folder.halab/$number" || return 1
    done <<<"$2"
    chown -R "$OWNER:$OWNER" "$folder.halab" && mv -T "$folder.halab" "$folder"
)

# Fills each empty repository from a peer; with the stack's first keys only if every peer answers that it has none.
take_keys() {
    local peer answer answers=() silent='' name keys
    for peer in $PEERS; do
        if answer=$(ask_peer "$peer") && [[ $answer = *end ]]; then answers+=("$answer"); else silent+=" ${peer%=*}"; fi
    done
    for name in fernet credential; do
        ! has_keys $name || continue
        keys=$(newest_keys $name "${answers[@]}")
        if [ -z "$keys" ] && [ -n "$silent" ]; then
            printf 'no answer from%s, whose %s keys may have been rotated; ' "$silent" $name
            printf 'start a node that has the keys, or copy its %s here, and run up again\n' "$KEYS/$name-keys"
            return 1
        fi
        [ -n "$keys" ] || printf -v keys '0 %s\n1 %s' "$(secret "${name^^}_0")" "$(secret "${name^^}_1")"
        write_keys $name "$keys" || return 1
    done
}

configure() {
    shopt -s extglob
    { has_keys fernet && has_keys credential; } || retry_until 120 "the keys of the other keystone nodes" take_keys
    # Older releases gave the repositories to root, where keystone-manage cannot rotate them.
    [ ! -O $KEYS/fernet-keys ] || chown -R "$OWNER:$OWNER" $KEYS/{fernet,credential}-keys
    configure_api
}

passwords() {
    local name
    for name in $NAMES; do
        printf '%s=%s\n' "$name" "$(secret "$name")"
    done
}

# Keystone does not notice rows that SQL has changed until its cache entries expire.
forget() {
    local place
    for place in $LOCKS; do
        LOCKS=$place ask_memcached flush_all
    done
}

read_catalog() { entries=$(database "$OWNER" "${OWNER^^}_DB" --raw --default-character-set=utf8mb4 -e "$QUERY"); }

set_accounts() {
    local changed
    changed=$(passwords |
        python3 -B /usr/local/lib/halab/keystone_accounts.py /etc/halab/keystone-catalog.json <(printf '%s\n' "$entries") |
        database "$OWNER" "${OWNER^^}_DB") || return 1
    ((changed == 0)) || forget
}

bootstrap() {
    local entries
    at_head "$OWNER" "${OWNER^^}_DB" || write_database as_user keystone-manage db_sync
    write_database read_catalog
    write_database set_accounts
    say "keystone: $(wc -w <<<"$NAMES") accounts, their endpoints in the catalog"
}

ready() {
    # shellcheck disable=SC2086
    answers token $LOGIN
    say "keystone: a token through $URL"
}
