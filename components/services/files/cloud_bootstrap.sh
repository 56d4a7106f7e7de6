# shellcheck shell=bash
# Makes through the APIs what a cloud is to have. CA_FILE, WANTED (JSON), PASSWORDS (names of secrets, that of halab's account first).

bootstrap() {
    local name
    for name in $PASSWORDS; do
        printf '%s\n' "$(secret "$name")"
    done | python3 -I /usr/local/lib/halab/cloud_bootstrap.py "$WANTED" "$CA_FILE" ||
        fail "cloud_bootstrap.py failed; see $HALAB_LOG/$HALAB_STEP.log"
}
