"""Exports a snapshot into one encrypted file, and imports such a file on another host."""
