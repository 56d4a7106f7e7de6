# shellcheck shell=bash
# The NFS server. EXPORT, OWNER (uid and gid of the directory); share: MODE; ready: ADDRESS, CLIENTS.
# A container has no NFS, but there a folder that its clients have too.
SHARED=/srv/halab-shared

configure() {
    local top
    top=$(dirname "$EXPORT")
    if mountpoint -q "$SHARED"; then
        # what an earlier storage node had is gone with it
        [ -L "$top" ] || { find "$SHARED" -mindepth 2 -delete && ln -s "$SHARED" "$top"; }
        install -d -m 0750 -o "$OWNER" -g "$OWNER" "$EXPORT"
        say "nfs: none in a container; $EXPORT is a folder that the clients have too"
        return
    fi
    install -d -m 0755 "$top"
    install -d -m 0750 -o "$OWNER" -g "$OWNER" "$EXPORT"
    converge_unit nfs-server.service /etc/nfs.conf.d/halab.conf
    exportfs -ra
    say "nfs: $EXPORT exported"
}

share() {
    install -d -m "$MODE" -o "$OWNER" -g "$OWNER" "$EXPORT"
    if mountpoint -q "$SHARED"; then
        say "nfs: $EXPORT is a folder that the clients have too"
        return
    fi
    exportfs -ra
    say "nfs: $EXPORT exported to $(exportfs -s | grep -c "^$EXPORT ") nodes"
}

serving() {
    local versions count
    versions=$(cat /proc/fs/nfsd/versions) || return 1
    printf 'versions %s\n' "$versions"
    case $versions in *-3*+4*) ;; *) return 1 ;; esac
    count=$(exportfs -s | grep -c "^$EXPORT ") || :
    printf '%s clients of %s\n' "$count" "$CLIENTS"
    [ "$count" = "$CLIENTS" ] && (exec 3<>"/dev/tcp/$ADDRESS/2049")
}

ready() {
    if mountpoint -q "$SHARED"; then
        say "nfs: $EXPORT without a server"
        return
    fi
    retry_until 120 "the NFS server" serving
    say "nfs: version 4 only, $CLIENTS clients"
}
