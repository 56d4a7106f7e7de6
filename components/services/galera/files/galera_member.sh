# shellcheck shell=bash
# The Galera member on this node.

status() { timeout 20 "${OWN_MYSQL[@]}" --connect-timeout=10 -N -B -e "SHOW GLOBAL STATUS LIKE '$1'" | cut -f2; }

synced() {
    local component state
    [ -S /run/mysqld/mysqld.sock ] || {
        printf 'MariaDB has no socket; its unit is %s\n' "$(systemctl is-active mariadb)"
        return 1
    }
    component=$(status wsrep_cluster_status) && state=$(status wsrep_local_state_comment) || return 1
    printf '%s, %s\n' "$component" "$state"
    [ "$component $state" = 'Primary Synced' ]
}

# Takes what `synced` printed. A member that has left may still call itself joining, but its group communication is gone.
has_left() {
    local group_state
    case $1 in
        'Disconnected, Initialized') return 0 ;;
        'non-Primary, Joining'*) group_state=$(status wsrep_evs_state) && [ -z "$group_state" ] ;;
        *) return 1 ;;
    esac
}

# Like `synced`, for a member that systemd runs. After a failed incremental state transfer, MariaDB keeps running outside
# the cluster and needs a restart. An inconsistent member is left alone, because a restart would replace its data.
joined() {
    local seen
    seen=$(synced) && return
    if has_left "$seen" && systemctl is-active --quiet mariadb; then
        systemctl restart --no-block mariadb
    fi
    printf '%s\n' "${seen:-MariaDB does not answer}"
    return 1
}
