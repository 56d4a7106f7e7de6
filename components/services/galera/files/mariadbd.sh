#!/bin/bash
# What the galera agent starts in the place of mysqld_safe, which runs the server once more before each start to learn its
# position. That is needed only where Galera has not noted one.
export PATH=$PATH:/usr/sbin
ulimit -n "$(ulimit -Hn)"
if [[ " $* " != *' --wsrep-recover '* ]] && ! grep -qs '^seqno: *[0-9]' /var/lib/mysql/grastate.dat; then
    position=$(mariadbd "$@" --wsrep-recover --disable-log-error 2>&1 | sed -n 's/.*WSREP: Recovered position: *//p')
    set -- "$@" ${position:+"--wsrep-start-position=$position"}
fi
exec mariadbd "$@"
