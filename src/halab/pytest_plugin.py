"""The pytest plugin: the fixture `cloud`."""
