"""The user's ways into a running cloud: SSH, the serial console, OpenStack's clients, a browser, and the logs."""
