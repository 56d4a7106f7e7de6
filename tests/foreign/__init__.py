"""A root of another distribution, without apt, dpkg, a compiler or libvirt."""
