"""A cloud as a component of any Pulumi program."""

import pulumi  # noqa: F401
