# shellcheck shell=bash
# What the users of a cloud begin with, as files/cloud_bootstrap.sh makes it.

ready() {
    bootstrap
    say "cloud: an image, flavors, the external network and the demo project are there"
}
