"""Turns the answers of a poll into the health of each node, cluster, VIP and service. Pure."""
