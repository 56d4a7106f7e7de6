"""The steps that put a release of OpenStack on the nodes (install.py), and that upgrade a running cloud (steps.py)."""
