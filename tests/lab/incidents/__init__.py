"""Operators' incidents, repeated on the cloud of test_collapsed.py. Each test leaves that cloud healthy."""
