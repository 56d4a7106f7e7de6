#!/bin/bash
# Runs in a copy of the stock host's tree, and gives it what guards a Red Hat host: SELinux instead of AppArmor, firewalld,
# and Docker with its rules for the firewall. fence-virt has the program with which a node asks for fencing.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
apt-get -q update
apt-get -qy install selinux-basics selinux-policy-default auditd firewalld docker.io docker-cli fence-virt
rm /usr/sbin/policy-rc.d
# The host enforces the policy only when the files that are added to its disk have their labels too.
echo security=selinux enforcing=0 | install -D /dev/stdin /etc/kernel/cmdline
setfiles -F -e /proc -e /sys -e /dev /etc/selinux/default/contexts/files/file_contexts /
