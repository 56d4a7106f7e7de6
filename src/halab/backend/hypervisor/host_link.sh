#!/bin/sh
# host_link.sh NAMESPACE BRIDGE PORT DEVICE ADDRESS runs in the host's network namespace; see host_link.py.
set -eu
namespace=$1 bridge=$2 port=$3 device=$4 address=$5

# With a fixed MAC address, the nodes' ARP entries stay valid when the link is made again.
ip link add "$device" address 02:68:6c:00:00:03 type veth peer name "$port" netns "$namespace"
# A host that routes must not become the nodes' way out, nor take a route that a node advertises.
echo 0 >"/proc/sys/net/ipv4/conf/$device/forwarding"
[ ! -d /proc/sys/net/ipv6 ] || echo 1 >"/proc/sys/net/ipv6/conf/$device/disable_ipv6"
ip address add "$address" dev "$device"
ip link set "$device" up
nsenter --net="$namespace" ip link set "$port" master "$bridge" up
