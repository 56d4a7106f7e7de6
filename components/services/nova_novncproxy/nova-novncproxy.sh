# shellcheck shell=bash
# The console proxies, beyond what files/api.sh has. ready: CA_FILE, URL (the page through the VIP), BACKENDS (the page on each node).

ready() {
    backends_answer
    retry_until 300 "an answer of $URL" curl -sS -f -o /dev/null --max-time 30 --cacert "$CA_FILE" "$URL"
    say "nova-novncproxy: screens of instances at $URL"
}
