# shellcheck shell=bash
# What the users of a cloud begin with, as files/cloud_bootstrap.sh makes it.

image() {
    bootstrap
    say "cloud: the guest's image is there"
}

networks() {
    bootstrap
    say "cloud: the external network and the demo project are there"
}

ready() {
    bootstrap
    say "cloud: the flavors are there"
}
