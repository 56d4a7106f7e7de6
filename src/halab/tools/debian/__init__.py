"""Unpacks Debian's packages into a folder, without apt, dpkg or root.

./halab runs this package by itself to get a newer Python. So it needs only the standard library of Python 3.9, and
imports nothing of halab.
"""


class SetupError(Exception):
    """The packages cannot be had. The message is one line, with what to do next."""
