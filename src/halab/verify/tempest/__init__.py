"""Runs tempest, OpenStack's integration test suite, from this host.

It runs from Debian's package, in a temporary tree that is isolated from the host's files.
"""
