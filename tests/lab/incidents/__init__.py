"""Operators' incidents, repeated on the cloud of test_incidents.py. Each test leaves that cloud healthy."""
