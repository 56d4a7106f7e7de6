"""The architectures side by side, from stored fault results and build times."""
