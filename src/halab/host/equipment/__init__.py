"""What runs clouds on a host: halab's own tools, QEMU, and the features of the kernel."""
