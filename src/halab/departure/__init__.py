"""What a cloud does for nodes that are removed or rebuilt: their servers move, they leave, and are forgotten."""
