# shellcheck shell=bash
# Glance on one node, beyond what files/api.sh has. MOUNT: the folder of the images, unless they are in Ceph.
# schema: METADEFS (whether to load the definitions of images' and flavors' properties).

configure() {
    install -d -m 0750 -o "$OWNER" -g "$OWNER" /var/lib/glance/staging /var/lib/glance/tasks
    [ -z "$MOUNT" ] || mount_export "$OWNER" "$MOUNT"
    configure_api
}

count_definitions() { known=$(database glance GLANCE_DB -e 'SELECT COUNT(*) FROM metadef_namespaces'); }

schema() {
    local known
    schema_by glance-manage db_sync
    [ -n "${METADEFS:-}" ] || return 0
    write_database count_definitions
    ((known)) || write_database as_user glance-manage db_load_metadefs
}
