"""One stack on this host: its files, keys, engine and hypervisor, and the connection to its cloud."""
