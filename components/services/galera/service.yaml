name: galera
position: 0
image: controller
packages: [mariadb-server, galera-4, stunnel4]
memory: 185
managed: true
proxied: true
settings: sections
units: [mariadb, galera-check]
