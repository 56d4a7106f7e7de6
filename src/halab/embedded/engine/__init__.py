"""The embedded engine: runs an unmodified Pulumi program and keeps its state, without the Pulumi CLI."""
