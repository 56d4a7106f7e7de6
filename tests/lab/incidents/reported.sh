# shellcheck shell=bash
# States from operators' public reports, in which every process runs. NAME provokes one, and NAME_undo ends it.
# Some take a short way to the state, such as a statement in the database.
set -euo pipefail
KEPT=/root/incident

# https://github.com/crowbar/crowbar-openstack/pull/1913
unmapped_hosts() {
    mysqldump --no-create-info --insert-ignore --skip-add-locks --skip-lock-tables nova_api host_mappings >$KEPT
    mysql nova_api -e 'DELETE FROM host_mappings'
}
unmapped_hosts_undo() { mysql nova_api <$KEPT; }

# https://github.com/stackhpc/stackhpc-kayobe-config/pull/2532
lone_replicas() {
    for node in controller-2 controller-3; do rabbitmq-queues delete_member --vhost nova conductor "rabbit@$node"; done
}
lone_replicas_undo() {
    for node in controller-2 controller-3; do rabbitmq-queues grow "rabbit@$node" all --vhost-pattern '^nova$'; done
}

# https://github.com/redhat-openstack/openshift-on-openstack/issues/39
OUTER="subnet_id = (SELECT id FROM subnets WHERE name = 'outer')"
no_external_address() {
    mysql -N neutron -e "SELECT first_ip, last_ip FROM ipallocationpools WHERE $OUTER" >$KEPT
    mysql neutron -e "SET @taken = (SELECT MIN(ip_address) FROM ipallocations WHERE $OUTER);
        UPDATE ipallocationpools SET first_ip = @taken, last_ip = @taken WHERE $OUTER"
}
no_external_address_undo() {
    read -r first last <$KEPT
    mysql neutron -e "UPDATE ipallocationpools SET first_ip = '$first', last_ip = '$last' WHERE $OUTER"
}

# https://mohamede.com/?p=1169
no_tunnel_id() { mysql neutron -e 'UPDATE ml2_geneve_allocations SET allocated = 1'; }
no_tunnel_id_undo() {
    mysql neutron -e "UPDATE ml2_geneve_allocations SET allocated = 0
        WHERE geneve_vni NOT IN (SELECT segmentation_id FROM networksegments WHERE network_type = 'geneve')"
}

# https://github.com/rackerlabs/understack/issues/2330. The advice of status ends it.
no_localnet_port() {
    ovn-nbctl --no-leader-only lsp-del "$(ovn-nbctl --no-leader-only --bare --columns=name find Logical_Switch_Port type=localnet)"
}

# https://github.com/canonical/hotsos/issues/719, where a version mismatch had this effect. The advice ends it.
deaf_ovn_controller() { ovn-appctl -t /run/ovn/ovn-controller.ctl debug/pause; }

# https://github.com/emcvipr/controller-openstack-cinder/issues/5
type_without_backend() {
    mysql cinder -e "INSERT INTO volume_type_extra_specs (deleted, volume_type_id, \`key\`, value)
        SELECT 0, id, 'volume_backend_name', 'renamed' FROM volume_types WHERE deleted = 0"
}
type_without_backend_undo() { mysql cinder -e "DELETE FROM volume_type_extra_specs WHERE value = 'renamed'"; }

# https://github.com/rcbops/chef-cookbooks/issues/942, where the whole queue was lost. The advice ends it.
unbound_volume_queue() {
    rabbitmqctl -q eval '[ok = rabbit_binding:remove(B, fun(_, _) -> ok end, <<"test">>)
        || B = {binding, {resource, _, exchange, <<"cinder">>}, <<"cinder-volume", _/binary>>, _, _} <- rabbit_binding:list(<<"cinder">>)].'
}

# https://docs.platform9.com/private-cloud-director/getting-started/self-hosted/troubleshooting-and-log-files/delete-orphaned-virtual-machine-entries
# The advice ends it.
orphaned_allocation() {
    mysql placement -e "SET @orphan = UUID();
        INSERT INTO projects (external_id) VALUES (@orphan);
        INSERT INTO users (external_id) VALUES (@orphan);
        INSERT INTO consumers (created_at, uuid, project_id, user_id, generation)
            VALUES (UTC_TIMESTAMP(), @orphan, (SELECT MAX(id) FROM projects), (SELECT MAX(id) FROM users), 1);
        INSERT INTO allocations (created_at, resource_provider_id, consumer_id, resource_class_id, used)
            SELECT UTC_TIMESTAMP(), resource_provider_id, @orphan, resource_class_id, total - reserved
            FROM inventories WHERE resource_class_id = 1 LIMIT 1"
}

# https://docs.openstack.org/nova/latest/admin/troubleshooting/rebuild-placement-db.html
other_provider_ids() { mysql placement -e 'UPDATE resource_providers SET uuid = REVERSE(uuid)'; }
other_provider_ids_undo() { other_provider_ids; }
