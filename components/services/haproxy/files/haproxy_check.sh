#!/bin/bash
# haproxy_check ADDRESS PORT: whether this node's HAProxy answers. It runs every few seconds, so it starts no program.
{ read -r seconds </etc/halab/haproxy-hung-after; } 2>/dev/null
exec 3<>"/dev/tcp/$1/$2" || exit 1
printf 'GET / HTTP/1.0\r\n\r\n' >&3
IFS= read -r -t "${seconds:-5}" line <&3
[[ $line == 'HTTP/'*' 200 '* ]]
