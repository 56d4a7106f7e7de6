# shellcheck shell=bash
# Designate's own actions. halab's recipe for APIs has the others.

schema() { schema_by designate-manage database sync; }

# The pool goes in through designate-central, so the API has to answer first.
ready() {
    answers
    retry_until 300 "designate to take its pool" as_user designate-manage pool update
    say "designate: answers at $URL"
}
