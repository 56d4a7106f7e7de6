#!/bin/sh
# The user data of an instance. It adds the page /cgi-bin/resolve?NAME&SERVER, which has that name server's answer.
cat >/www/cgi-bin/resolve <<'END'
#!/bin/sh
IFS='&'
set -- $QUERY_STRING
printf 'Content-Type: text/plain\r\n\r\n'
nslookup -type=a "$1" "$2" 2>&1
END
chmod +x /www/cgi-bin/resolve
