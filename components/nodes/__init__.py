"""What libvirt and cloud-init are told about a node: its domain, kernel command line and first-boot seed."""
