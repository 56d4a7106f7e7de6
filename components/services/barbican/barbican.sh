# shellcheck shell=bash
# Barbican on one node, beyond what files/api.sh has.

# The key that encrypts the projects' keys has to be 32 bytes in base64.
configure() {
    local key
    key=$(secret BARBICAN_KEK | openssl dgst -sha256 -binary | basenc --base64url)
    put_file /etc/barbican/barbican.conf.d/kek.conf root barbican 0640 $'[simple_crypto_plugin]\nkek = '"$key"$'\n'
    rm -f /etc/barbican/barbican-functional.conf # of barbican's own tests, with their passwords
    configure_api
}

schema() { schema_by barbican-manage db upgrade; }
