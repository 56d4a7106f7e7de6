# shellcheck shell=bash
# What the recipe of an extension's service gets beyond files/api.sh. install_service: OWNER, INSTALLER (empty if the role has
# no packages). keep_units: UNITS. account: the variables of files/cloud_bootstrap.sh.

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

keep_units() { :; }

# Its database and its files stay.
keep_units_down() {
    local unit
    for unit in $UNITS; do
        [ -e "/etc/systemd/system/$unit.service" ] || continue
        systemctl --no-reload disable --quiet --now "$unit"
        rm -rf "/etc/systemd/system/$unit.service" "/etc/systemd/system/$unit.service.d" "$HALAB_DIR/applied/$unit"
    done
    systemctl daemon-reload
    # shellcheck disable=SC2086
    systemctl reset-failed $UNITS || :
    say "$(stage): stopped"
}

account() {
    bootstrap
    say "$(stage): its user is in keystone"
}
