"""Runs on the nodes, as the package `own`, with only the standard library and relative imports."""
