"""The Debian and Ubuntu packages that halab needs on its host, and their installation."""
