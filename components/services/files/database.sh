# shellcheck shell=bash
# The services' databases as their own users see them. DATABASE_HOST, CA_FILE.

# database NAME SECRET [OPTION...]: MariaDB's client as the database's own user.
database() {
    command mysql --defaults-file=<(printf '[client]\nhost=%s\nuser=%s\npassword=%s\nssl-ca=%s\nconnect-timeout=10\n' \
        "$DATABASE_HOST" "$1" "$(secret "$2")" "$CA_FILE") -N -B "${@:3}" "$1"
}

# beating NAME SECRET PROCESS COUNT: that many of a process have told the database NAME of themselves in two minutes.
beating() {
    local seen
    seen=$(database "$1" "$2" -e "SELECT COUNT(*) FROM services WHERE deleted = 0 AND \`binary\` = '$3'
        AND updated_at > UTC_TIMESTAMP() - INTERVAL 2 MINUTE") || return 1
    printf '%s %s of %s\n' "$seen" "$3" "$4"
    ((seen >= $4))
}
