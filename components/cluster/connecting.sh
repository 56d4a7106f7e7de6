# shellcheck shell=bash
# What crm_mon's XML says about the connection to a remote node.

# is_connecting NODE STATE: Pacemaker calls a remote node online as soon as it tries to connect.
is_connecting() {
    grep -q "<resource id=\"$1\".* role=\"Starting\"" <<<"$2" || return 1
    printf '%s is not connected yet\n' "$1"
}
