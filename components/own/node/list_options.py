"""The options that take several values, and how each wants them written.

Those of oslo.config are the names in the images' packages. tests/lab/test_options.py compares the two.
"""

from __future__ import annotations


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


#: A line for each value.
MARIADB_REPEATED = _names("""
    binlog_do_db binlog_ignore_db ignore_db_dirs ignore_table performance_schema_instrument plugin_load_add
    replicate_do_db replicate_do_table replicate_ignore_db replicate_ignore_table replicate_rewrite_db
    replicate_wild_do_table replicate_wild_ignore_table
""")
#: One line with commas.
MARIADB_JOINED = _names("""
    aria_recover_options bind_address log_disabled_statements log_output log_slow_disabled_statements
    log_slow_filter log_slow_verbosity myisam_recover_options note_verbosity old_mode optimizer_switch
    optimizer_trace proxy_protocol_networks session_track_system_variables slave_skip_errors
    slave_transaction_retry_errors slave_type_conversions sql_mode tls_version wsrep_mode wsrep_sst_donor
""")
OSLO_REPEATED = _names("""
    alias available_filters backend_argument device_spec driver enabled_crypto_plugins enabled_secretstore_plugins
    excluded_domain_ip filesystem_store_datadirs forward_bridge_interface http_control_exchanges kek messaging_urls
    meter_definitions_dirs netapp_replication_aggregate_map notification_control_exchanges notification_opt_out
    osapi_volume_extension passthrough_whitelist pci_alias pci_passthrough_whitelist pipelines policy_dirs
    pollsters_definitions_dirs replication_device reserved_huge_pages store_raw trusted_dashboard trusted_issuer
    u4p_failover_target virt_mkfs vmware_cluster_name vmware_datastores vmware_storage_profile
""")
#: One line with commas, in square brackets.
OSLO_BRACKETED = _names("""
    allowed_hosts allowed_ports allowed_schemes disallowed_hosts disallowed_ports disallowed_schemes
    enabled_import_methods extra_properties image_import_plugins powermax_array_tag_list powermax_port_groups
""")
OSLO_JOINED = _names("""
    acs5000_volpool_name additional_primary_auth_methods additional_sensitive_options additional_whitelisted_options
    admin_log_targets admin_roles allow_headers allow_methods allowed_auth_uris allowed_conntrack_helpers
    allowed_direct_url_schemes allowed_origin allowed_origins allowed_source_ranges amp_boot_network_list
    amp_secgroup_list api_servers as13000_ipsan_pools auth_schemes backends backup_gcs_retry_error_codes
    backup_runner_options bridge_mappings capabilities ceph_mount_options compute_monitors config_dir config_source
    console_allowed_origins container_formats controller_ip_port_list cpu_model cpu_model_extra_flags cpu_models
    datacore_disk_pools datacore_fc_unallowed_targets datacore_iscsi_unallowed_targets datastore_registry_ext
    datera_volume_type_defaults default_aggregation_methods default_availability_zones
    default_listener_alpn_protocols default_listener_tls_versions default_log_levels default_neutron_networks
    default_pool_alpn_protocols default_pool_tls_versions default_sandstone_target_ips
    default_trusted_certificate_ids disable_by_file_paths disabled_notifications disk_cachemodes disk_formats
    dns_servers dnsmasq_dns_servers docker_insecure_registries enable_by_file_paths enabled_apis enabled_backends
    enabled_filters enabled_mdev_types enabled_perf_events enabled_provider_agents enabled_provider_drivers
    enabled_ssl_apis enabled_vgpu_types exclude_devices excluded_domain_ips expected_filetype_suffixes
    expose_headers extension_drivers extensions flat_networks gid_maps glance_api_servers glance_core_properties
    gpfs_hosts gpt_safety_checks_nonfatal group_additional_attribute_mapping group_attribute_ignore
    hidden_stack_tags hitachi_compute_target_ports hitachi_host_mode_options hitachi_mirror_compute_target_ports
    hitachi_mirror_rest_pair_target_ports hitachi_mirror_target_ports hitachi_pool hitachi_pools
    hitachi_rest_pair_target_ports hitachi_target_ports hpe3par_cpg hpe3par_iscsi_ips hpexp_compute_target_ports
    hpexp_host_mode_options hpexp_pool hpexp_pools hpexp_target_ports hpmsa_iscsi_ips http_proxy_information
    hw_machine_type ignore_dbs ignore_user_roles ignore_users image_props_weight_setting image_type_exclude_list
    included_domain_ips infinidat_iscsi_netspaces infortrend_pools_name infortrend_slots_a_channels_id
    infortrend_slots_b_channels_id initiator_assign_sandstone_target_ip inject instorage_mcs_volpool_name
    io_port_list ip_versions iscsi_secondary_ip_addresses isolated_hosts isolated_images jobboard_backend_hosts
    jobboard_etcd_ssl_options jobboard_redis_backend_ssl_options jobboard_redis_sentinel_ssl_options
    jobboard_zookeeper_ssl_options jovian_ignore_tpath lenovo_iscsi_ips lightos_api_address macrosan_client
    macrosan_replication_destination_ports macrosan_replication_ipaddrs macrosan_sdas_ipaddrs management_networks
    management_security_groups manager_ips mechanism_drivers memcache_servers memcached_servers methods module_types
    monkey_patch_modules nec_v_compute_target_ports nec_v_host_mode_options nec_v_pool nec_v_pools
    nec_v_target_ports network_vlan_ranges non_inheritable_image_properties notification_service_id
    oauth2_authn_methods osapi_volume_ext_list ovn_dhcp4_global_options ovn_dhcp6_global_options ovn_nb_connection
    ovn_sb_connection peer_list permitted_ethertypes physical_device_mappings physical_interface_mappings
    physical_network_mtus physnets plugin_dirs pmem_namespaces polling_namespaces pool_id_filter
    powerstore_appliances powerstore_ports process_tags prohibited_implied_role prometheus_listen_addresses proxies
    pure_iscsi_cidr_list pure_nvme_cidr_list pvme_iscsi_ips redis_sentinels reserved_image_namespaces reserved_ips
    reserved_metadata_keys reserved_metadata_namespace reserved_network_cidrs resource_provider_bandwidths
    resource_provider_hypervisors resource_provider_inventory_defaults
    resource_provider_packet_processing_inventory_defaults resource_provider_packet_processing_with_direction
    resource_provider_packet_processing_without_direction retriable_status_codes root_grant san_hosts
    scheduler_default_filters scheduler_default_weighers seagate_iscsi_ips service_plugins service_token_roles
    shared_services_types smbfs_pool_mappings statistics_drivers storage_vnx_pool_names stores stores_lookup_suffix
    storwize_preferred_host_site storwize_svc_volpool_name swift_store_admin_tenants target_secondary_ip_addresses
    tcp_ports tenant_log_targets tenant_network_types token_labels topics trace_flags trusts_delegated_roles
    tunnel_id_ranges tunnel_types tyds_pools type_drivers udp_ports uid_maps unified_limits_resource_list
    unity_io_ports unity_storage_pool_names user_additional_attribute_mapping user_attribute_ignore valid_interfaces
    valid_vip_networks vendordata_dynamic_targets vendordata_providers versioned_notifications_topics
    vmdk_allowed_types vni_ranges vnic_type_prohibit_list vzstorage_mount_options vzstorage_mount_opts
    wait_for_vif_plugged_event_during_hard_reboot weight_classes weight_setting xtremio_ports
""")
