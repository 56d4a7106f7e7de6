# shellcheck shell=bash
# nova-compute and the metadata agent on one node. CA_FILE, CONFIG, VIRTUALIZATION, DROP_IN, AGENT, LIBVIRT (files),
# INSTANCES (a folder to mount), VOLUMES (group:gid of the volumes' files), CEPH_KEYS (uuid=secret ...);
# start: TELEMETRY (ceilometer-compute's files, where it runs);
# on a controller: DATABASE_HOST; register: COMPUTES (names); ready: COUNT (computes).

# By it libvirt is let into that of other computes, and they into this one: where it looks for it (libvirtd(8)).
libvirt_pem() {
    local folder=/etc/pki/libvirt
    split_pem LIBVIRT_PEM $folder/private/serverkey.pem $folder/servercert.pem /etc/pki/CA/cacert.pem root
    ln -sf serverkey.pem $folder/private/clientkey.pem
    ln -sf servercert.pem $folder/clientcert.pem
}

# Before a resize or a cold migration nova logs in to the other compute, to learn that they share the instances' folder.
nova_ssh() {
    local folder=/var/lib/nova/.ssh
    secret_file NOVA_SSH $folder/id_ed25519 nova nova 0600
    put_file $folder/authorized_keys nova nova 0600 "restrict $(ssh-keygen -y -f $folder/id_ed25519)"
    put_file $folder/config nova nova 0600 'StrictHostKeyChecking accept-new'
    chown nova:nova $folder
    usermod --shell /bin/sh --password '*' nova
}

# In a container libvirt can make no device, control group or trusted attribute. It does not take the shared folder for
# shared, and would give cinder's files to root, which NFS forbids: so QEMU is the node's root, and no owner changes.
contained_qemu() {
    cat /etc/libvirt/qemu.conf - <<'END' | put_file /etc/libvirt/qemu.conf root root 0644
user = "root"
dynamic_ownership = 0
remember_owner = 0
namespaces = []
cgroup_controllers = []
shared_filesystems = ["/var/lib/nova"]
END
}

configure() {
    if in_container; then contained_qemu; fi
    nova_ssh
    secret_file CA_PEM "$CA_FILE" root root 0644
    console_pem
    libvirt_pem
    in_container || modprobe tun || fail "the kernel has no module tun, which instances' network cards need"
    # QEMU reads and writes volumes as a member of cinder's group: on NFS root is nobody, and cannot give them away.
    if [ -n "$VOLUMES" ]; then
        getent group "${VOLUMES%:*}" >/dev/null || groupadd --system --gid "${VOLUMES#*:}" "${VOLUMES%:*}"
        usermod --append --groups "${VOLUMES%:*}" libvirt-qemu
    fi
    [ -z "$INSTANCES" ] || mount_export nova "$INSTANCES"
    say "nova-compute: configured"
}

give_keys_to_libvirt() {
    local key
    for key in $CEPH_KEYS; do
        virsh -c qemu:///system secret-define /dev/stdin <<END
<secret private='yes'><uuid>${key%=*}</uuid><usage type='ceph'><name>${key#*=}</name></usage></secret>
END
        secret "${key#*=}" | virsh -c qemu:///system secret-set-value "${key%=*}" --file /dev/stdin
    done
}

agent() {
    # shellcheck disable=SC2086
    converge_unit libvirtd.service $LIBVIRT
    give_keys_to_libvirt
    converge_unit neutron-ovn-metadata-agent.service "$AGENT" /etc/systemd/system/neutron-ovn-metadata-agent.service
    say "nova-compute: libvirt and the metadata agent are running"
}

start() {
    # In the order in which they start after a boot: none without the one before.
    # shellcheck disable=SC2086
    [ -z "$TELEMETRY" ] || converge_unit ceilometer-compute.service $TELEMETRY
    reload_units
    # A restart of libvirt makes nova disable the compute, and only a new connection undoes that.
    # shellcheck disable=SC2086
    converge_unit nova-compute.service "$CONFIG" "$VIRTUALIZATION" /etc/systemd/system/nova-compute.service "$DROP_IN" \
        $LIBVIRT
    say "nova-compute: running"
}

# The oldest of the conductors' and computes': nova refuses a compute that is older than all others. It fails until a
# conductor is there, whose absence would cost a compute that starts ten seconds.
service_version() {
    database nova NOVA_DB -e "SELECT MIN(version) FROM services WHERE deleted = 0 AND topic IN ('conductor', 'compute')
        HAVING SUM(topic = 'conductor')" | grep -x '[0-9]\+'
}

# The row that a new compute would write for itself. Without it the compute has to start twice, as `events` says.
register() {
    local compute version
    retry_until 600 "a nova-conductor" service_version
    version=$(service_version)
    for compute in $COMPUTES; do
        echo "INSERT INTO services (created_at, uuid, host, \`binary\`, topic, version, report_count, disabled,
            forced_down, deleted)
            SELECT UTC_TIMESTAMP(), '$(</proc/sys/kernel/random/uuid)', '$compute', 'nova-compute', 'compute', $version,
                0, 0, 0, 0
            WHERE NOT EXISTS (SELECT 1 FROM services WHERE host = '$compute' AND topic = 'compute' AND deleted = 0);"
    done | database nova NOVA_DB
    say "nova-compute: nova knows $(wc -w <<<"$COMPUTES") computes"
}

has_logged() { # TEXT, since nova-compute's last start
    local log
    log=$(journalctl --output cat "_SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID nova-compute.service)")
    [[ $log == *"$1"* ]]
}

# A compute that nova does not know yet connects to libvirt before it has an event loop, and gets no events on that
# connection: each detach waits 20 s, and nova misses an instance's shutdown. Its second start has no such fault.
events() {
    if has_logged 'does not support events'; then
        systemctl restart nova-compute.service || fail "nova-compute did not restart; see journalctl -u nova-compute"
        # As it starts, it puts every server that was scheduled to it meanwhile into ERROR. A quieter log lacks the line.
        (retry_until 120 "nova-compute to start" has_logged 'Looking for unclaimed instances') || :
        say "nova-compute: restarted, to get libvirt's events"
    else
        say "nova-compute: needs no restart"
    fi
}

mapped() {
    local seen
    seen=$(database nova_api NOVA_API_DB -e 'SELECT COUNT(*) FROM host_mappings') || return 1
    printf '%s of %s computes are in the cell\n' "$seen" "$COUNT"
    ((seen < COUNT)) || return 0
    # A compute that was removed gets its old row back, which says that it is mapped, and so nova's discovery skips it.
    database nova NOVA_DB -e 'UPDATE compute_nodes SET mapped = 0 WHERE deleted = 0'
    return 1
}

ready() {
    retry_until 600 "nova-compute on $COUNT nodes" beating nova NOVA_DB nova-compute "$COUNT"
    retry_until 300 "the cell to know its computes" mapped
    say "nova-compute: $COUNT nodes take instances"
}
