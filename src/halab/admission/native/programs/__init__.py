"""The readers of the programs whose files one module reads."""
