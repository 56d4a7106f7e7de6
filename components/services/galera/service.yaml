name: galera
position: 0
image: controller
packages: [mariadb-server, galera-4, stunnel4]
memory: 185
managed: true
proxied: true
settings: sections
units: [mariadb, galera-check]
stops: [mariadb]
stop_order: 6
known_as:
  galera:
    names: galera|maria|mysql|percona
    port: 3306
