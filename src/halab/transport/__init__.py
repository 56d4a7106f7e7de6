"""How halab talks to other machines: one HTTP client, and one pool of SSH connections."""
