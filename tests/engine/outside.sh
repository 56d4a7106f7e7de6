#!/bin/bash
# Gives the new network and mount namespaces in which it runs a neighbour with a web and a name server, a stub resolver
# like systemd's, and a web server on loopback. All of it ends with stdin. $1: an empty folder.
set -euo pipefail
cd "$1"
# shellcheck disable=SC2046
trap 'kill $(jobs -p)' EXIT
mkdir far near
echo outside >far/index.html
echo loopback >near/index.html
dns=(dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv --no-hosts --bind-interfaces)

ip link set lo up
touch neighbour
unshare --net=neighbour true
ip link add wan type veth peer name wan netns "$PWD/neighbour"
ip address add 198.51.100.1/24 dev wan
ip link set wan up
nsenter --net=neighbour sh -ec 'ip address add 198.51.100.7/24 dev wan; ip link set wan up'
nsenter --net=neighbour busybox httpd -f -h far &
nsenter --net=neighbour "${dns[@]}" --local=/test/ --host-record=www.outside.test,198.51.100.7 &
"${dns[@]}" --listen-address=127.0.0.53 --server=198.51.100.7 &
busybox httpd -f -h near -p 127.0.0.1:80 &
busybox httpd -f -h near -p 127.0.0.53:80 &
echo nameserver 127.0.0.53 >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
for host in www.outside.test 127.0.0.1 127.0.0.53; do
    until busybox wget -q -Y off -O /dev/null "http://$host/" 2>/dev/null; do
        ((SECONDS < 60))
        sleep 0.1
    done
done
echo ready
read -r || :
