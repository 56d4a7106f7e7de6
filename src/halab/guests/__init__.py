"""The images that a stack file names: their files on this host, and their way into glance."""
