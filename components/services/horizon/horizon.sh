# shellcheck shell=bash
# Horizon on one node, beyond what files/api.sh has.

form() {
    local page
    page=$(curl -sS -f --max-time 60 --cacert "$CA_FILE" "$URL$PROBE") || return 1
    [[ $page == *'name="csrfmiddlewaretoken"'* ]]
}

ready() {
    answers form
    say "horizon: the login form at $URL"
}
