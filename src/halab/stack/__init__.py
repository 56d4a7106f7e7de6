"""One stack on this host: its files, keys, images, engine, hypervisor, nodes, and SSH to them."""
