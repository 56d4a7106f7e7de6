"""The Python API: `halab.Cloud` and its nodes."""
