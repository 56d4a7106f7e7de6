"""Collects a cloud's answers: one script on each node, and requests from this host to each service."""
