# shellcheck shell=bash
# Glance on one node, beyond what files/api.sh has.

configure() {
    install -d -m 0750 -o "$OWNER" -g "$OWNER" /var/lib/glance/staging /var/lib/glance/tasks
    mount_export "$OWNER" /var/lib/glance/images
    configure_api
}

schema() { schema_by glance-manage db_sync; }
