# shellcheck shell=bash
# What the recipe of an extension's service gets beyond files/api.sh. install_service: OWNER, INSTALLER (empty if the role has
# no packages). account: the variables of files/cloud_bootstrap.sh.

install_service() {
    local said
    if [ -n "$INSTALLER" ]; then
        said=$(python3 -B -X utf8 "$INSTALLER" 2>&1) || fail "$said"
    fi
    getent passwd "$OWNER" >/dev/null ||
        useradd --system --user-group --home-dir "/var/lib/$OWNER" --shell /usr/sbin/nologin "$OWNER"
    [ -d "/var/lib/$OWNER" ] || install -d -o "$OWNER" -g "$OWNER" -m 0750 "/var/lib/$OWNER"
    [ -d "/etc/$OWNER" ] || install -d -g "$OWNER" -m 0750 "/etc/$OWNER"
    say "$OWNER: installed"
}

account() {
    bootstrap
    say "$(stage): its user is in keystone"
}
