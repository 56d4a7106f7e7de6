"""A stack's lab hosts: scripts on them, their tunnels and fence daemons, and their BMCs."""
