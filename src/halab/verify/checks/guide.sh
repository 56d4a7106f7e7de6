# shellcheck shell=bash
# What the OpenStack Security Guide's checklists look at, of each service whose user is named in $USERS, below $ETC, a line each:
#   owned PATH USER GROUP MODE       its configuration files, and their folder
#   set PATH SECTION KEY VALUE       settings, but none that may hold a secret
for user in $USERS; do
    [ -d "$ETC/$user" ] || continue
    find "$ETC/$user" -maxdepth 1 ! -type l -printf 'owned %p %u %g %m\n'
    awk '
        /^\[/ { section = substr($0, 2, index($0, "]") - 2); next }
        !/^[a-z_]+ *=/ { next }
        { key = $0; sub(/ *=.*/, "", key); value = $0; sub(/^[^=]*= */, "", value) }
        key == "admin_token" { value = "there" }
        value ~ /^https?:/ ||
        key ~ /^(admin_token|auth_strategy|insecure_debug|max_request_body_size|nas_secure_file_(operations|permissions))$/ ||
        section == "token" && key == "provider" { print "set", FILENAME, section, key, value }
    ' "$ETC/$user"/*.conf
done
