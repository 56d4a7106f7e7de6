"""The files of OpenStack's services."""
