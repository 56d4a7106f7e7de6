"""Bring a stack up: preview, refuse, build, accept. Replace a node. Take the stack down."""
