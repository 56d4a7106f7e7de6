# shellcheck shell=bash
# Designate's own actions. halab's recipe for APIs has the others.

schema() { schema_by designate-manage database sync; }

# The API and the pool's update both call designate-central. A call that comes before it listens is lost.
ready() {
    retry_until 900 "designate-central" systemctl is-active designate-central
    answers
    retry_until 300 "designate to take its pool" as_user designate-manage pool update
    say "designate: answers at $URL"
}
