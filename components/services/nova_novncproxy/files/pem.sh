# shellcheck shell=bash
# Certificates that come with their CA's, as one secret each. CONSOLE (a folder), OWNERS (their group).

# split_pem NAME KEY CERTIFICATE CA GROUP: the secret in the three files in which its users want it.
split_pem() {
    install -d -m 0755 "${3%/*}" "${4%/*}"
    secret_file "$1" "$2" root "$5" 0640
    sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$2" | put_file "$3" root root 0644
    # The CA's is the second.
    sed '1,/END CERTIFICATE/d' "$3" | put_file "$4" root root 0644
}

# The one by which an instance's screen and the proxy know each other.
console_pem() {
    [ -z "$CONSOLE" ] ||
        split_pem CONSOLE_PEM "$CONSOLE/server-key.pem" "$CONSOLE/server-cert.pem" "$CONSOLE/ca-cert.pem" "$OWNERS"
}
