#!/bin/sh
# The user data of the canary's peer. It adds the page /cgi-bin/pings?ADDRESS&WORD&OFFSET, which has the boot id and
# the output of a ping from that offset on. A new word starts a new ping.
cat >/www/cgi-bin/pings <<'END'
#!/bin/sh
IFS='&'
set -- $QUERY_STRING
# The shell would take BusyBox's ping, which has no time stamps.
if [ ! -e "/run/pings.$2" ]; then
	killall -q ping
	rm -f /run/pings.*
	: >"/run/pings.$2"
	setsid /usr/bin/ping -n -D -O -i 0.1 "$1" >"/run/pings.$2" 2>&1 </dev/null &
fi
printf 'Content-Type: text/plain\r\n\r\n'
read -r boot </run/boot-id
echo "$boot"
exec tail -c "+$(($3 + 1))" "/run/pings.$2"
END
chmod +x /www/cgi-bin/pings
