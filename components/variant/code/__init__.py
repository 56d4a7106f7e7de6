"""The key `code`: the rule for its values, and the record of its commits and libraries."""

from halab.components.variant.code.bundle import Code, Library
from halab.components.variant.code.source import IMPORTED, GitSource, Source, git_source

__all__ = ["IMPORTED", "PYTHON", "Code", "GitSource", "Library", "Source", "git_source"]

#: The version of the nodes' Python.
PYTHON = "3.13"
