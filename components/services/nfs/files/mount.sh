# shellcheck shell=bash
# Exports of the storage node, on a client.

# mount_export USER FOLDER: by the unit that came as a file; the user has to be able to write there.
mount_export() {
    local unit
    unit=$(systemd-escape --path --suffix=mount "$2")
    # A container's export is a bind mount. systemd would order it before local-fs.target, which is a cycle at shutdown.
    if in_container; then
        put_file "/etc/systemd/system/$unit.d/container.conf" root root 0644 \
            $'[Unit]\nDefaultDependencies=no\nConflicts=umount.target\nBefore=umount.target remote-fs.target\n'
    fi
    reload_units
    mountpoint -q "$2" || install -d "$2"
    converge_unit "$unit" "/etc/systemd/system/$unit"
    runuser -u "$1" -- test -w "$2" || fail "$1 cannot write to $2"
}
