#!/bin/sh
# Makes a router of the new network namespace in which it runs. slirp4netns's tap is all that keeps that namespace, and
# so the port on the bridge, alive.
# INSIDE, OUTSIDE: the network namespaces of the bridge and of the host; LINK, PORT and the rest: see egress.py.
set -eu
: "${INSIDE:?}" "${OUTSIDE:?}" "${LINK:?}" "${PORT:?}" "${BRIDGE:?}" "${ADDRESS:?}" "${TRANSIT:?}" "${CLOUD:?}"

set_ipv4() { echo "$2" >"/proc/sys/net/ipv4/$1"; }

# slirp4netns would deliver a packet for 127.0.0.1 to the host, but a kernel does not forward one. A new namespace
# inherits the host's settings.
set_ipv4 conf/all/route_localnet 0
set_ipv4 conf/default/route_localnet 0
set_ipv4 ip_forward 1
ip link set lo up
# A host that is itself an instance gets its credentials from a link-local address.
for closed in 0.0.0.0/8 169.254.0.0/16 "$CLOUD"; do ip route add prohibit "$closed"; done

# With a fixed MAC address, the gateways' ARP entries stay valid over a restart.
ip link add outer address 02:68:6c:00:00:02 type veth peer name "$PORT" netns "$INSIDE"
ip address add "$ADDRESS" dev outer
ip link set outer up

ln -sfn "/proc/$$/ns/net" "$LINK"
ready=$(nsenter --net="$OUTSIDE" setsid --fork slirp4netns --configure --cidr "$TRANSIT" --disable-host-loopback \
    --enable-sandbox --enable-seccomp --ready-fd 3 --netns-type path "$LINK" uplink 3>&1 >&2)
ln -sfn /dev/null "$LINK"
[ "$ready" = 1 ]
# slirp4netns has no routes: it asks by ARP for every address that it answers.
set_ipv4 conf/uplink/proxy_arp 1
set_ipv4 neigh/uplink/proxy_delay 0
nsenter --net="$INSIDE" ip link set "$PORT" master "$BRIDGE" up
