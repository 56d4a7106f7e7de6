# shellcheck shell=bash
# Comes ahead of every script that halab runs on a node. An operator's variables (/etc/environment, ~/.bashrc) and client
# files (~/.my.cnf, the client groups in /etc/mysql, ~/.curlrc) must not change what these scripts talk to.
unset "${!MYSQL_@}" "${!MARIADB_@}" "${!LIBMYSQL_@}" "${!RABBITMQ_@}" "${!ERL_@}" "${!REDISCLI_@}" "${!OS_@}" \
    "${!CEPH_@}" "${!CIB_@}" "${!OVN_@}" "${!OVS_@}" "${!CURL_@}" "${!SSL_CERT_@}" REQUESTS_CA_BUNDLE \
    {http,https,all,no}_proxy {HTTP,HTTPS,ALL,NO}_PROXY

# This node's own MariaDB. `timeout` runs no function, and so takes these words.
OWN_MYSQL=(mysql --no-defaults --protocol=socket --socket=/run/mysqld/mysqld.sock --user=root --skip-ssl)
mysql() { command "${OWN_MYSQL[@]}" "$@"; }
curl() { command curl --disable "$@"; }

# For root, Debian's wrapper of these goes through su, which reads /etc/environment again.
if [ -d /usr/lib/rabbitmq/bin ]; then
    _as_rabbitmq() { setpriv --reuid rabbitmq --regid rabbitmq --init-groups env HOME=/var/lib/rabbitmq "$@"; }
    rabbitmqctl() { _as_rabbitmq rabbitmqctl "$@"; }
    rabbitmq-diagnostics() { _as_rabbitmq rabbitmq-diagnostics "$@"; }
    rabbitmq-queues() { _as_rabbitmq rabbitmq-queues "$@"; }
fi
