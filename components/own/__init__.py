"""The steps that put the user's settings, code, packages, files and scripts on the nodes."""

FOLDER = "/var/lib/halab/own-1"
