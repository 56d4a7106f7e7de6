"""HAProxy's files."""
