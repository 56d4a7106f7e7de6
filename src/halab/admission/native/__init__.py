"""`halab new --config`: the configuration files of a real cloud, as settings (docs/guides/import.md)."""
